"""A client whose calls return their error."""

from harness.client import grpc, rpc


class Client:
    def __init__(self, member):
        self.member = member
        self.channel = grpc.insecure_channel(member.client, options=[
            ("grpc.max_receive_message_length", -1), ("grpc.max_send_message_length", -1)])
        self.kv = rpc.KVStub(self.channel)
        self.lease = rpc.LeaseStub(self.channel)
        self.maintenance = rpc.MaintenanceStub(self.channel)

    def call(self, stub, name, request):
        """(answer, None) or (None, (code, text))."""
        try:
            return getattr(stub, name)(request, timeout=20), None
        except grpc.RpcError as e:
            return None, (e.code().name, e.details())

    def put(self, key, value=b"v", **more):
        return self.call(self.kv, "Put", rpc.PutRequest(key=key, value=value, **more))[1]

    def txn(self, *ops):
        return self.call(self.kv, "Txn", rpc.TxnRequest(success=ops))[1]

    def alarms(self):
        answer, error = self.call(self.maintenance, "Alarm", rpc.AlarmRequest(action=0))
        assert not error, error
        return sorted({a.alarm for a in answer.alarms})

    def status(self):
        return self.call(self.maintenance, "Status", rpc.StatusRequest())[0]
