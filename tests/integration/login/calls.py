"""Any method of the API by its name, over gRPC or the JSON gateway. Messages are dicts in the
gateway's form, except that bytes may be given as they are. Of a stream, the first message counts."""
import collections
import http.client
import json
import threading

from harness import schema
from harness.client import b64, channel_to, grpc
from harness.waiting import PATIENCE_S

from google.protobuf import json_format  # after the harness, which skips the test if it is missing

Answer = collections.namedtuple("Answer", "code text message")
METHODS = {}


def load_schema(descriptor_set, own=False):
    METHODS.update(schema.methods(descriptor_set, own))


def to_json(message):
    return json.dumps(message, default=b64)


class Door:
    def must(self, method, token=None, **message):
        answer = self.call(method, message, token)
        assert answer.code == 0, (method, message, answer)
        return answer.message

    def log_in(self, name):
        """Each user of these tests has its name as its password."""
        return self.must("Authenticate", name=name, password=name)["token"]

    def add_user(self, name, *roles, token=None):
        self.must("UserAdd", token, name=name, password=name)
        for role in roles:
            self.must("UserGrantRole", token, user=name, role=role)


class Grpc(Door):
    def __init__(self, member):
        self.channel = channel_to(member.client)

    def serves(self, method):
        return True

    def call(self, method, message, token=None):
        method = METHODS[method]
        request = json_format.Parse(to_json(message), method.request()).SerializeToString()
        options = {"timeout": PATIENCE_S, "metadata": [] if token is None else [("token", token)]}
        try:
            if method.streams:
                data = self.first_of_stream(method.path, request, method.client_streams, options)
            else:
                data = self.channel.unary_unary(method.path)(request, **options)
        except grpc.RpcError as error:
            return Answer(error.code().value[0], error.details(), None)
        if data is None:
            return Answer(0, "", None)
        response = method.response.FromString(data)
        return Answer(0, "", json_format.MessageToDict(response, preserving_proto_field_name=True))

    def first_of_stream(self, path, request, stays_open, options):
        answered = threading.Event()

        def requests():
            yield request
            if stays_open:
                answered.wait()

        stream = self.channel.stream_stream(path)(requests(), **options)
        try:
            return next(stream, None)
        finally:
            stream.cancel()
            answered.set()


class Gateway(Door):
    def __init__(self, member):
        self.address = member.client

    def serves(self, method):
        return bool(METHODS[method].gateway_paths)

    def call(self, method, message, token=None):
        connection = http.client.HTTPConnection(self.address, timeout=PATIENCE_S)
        connection.request("POST", METHODS[method].gateway_paths[0], to_json(message),
                           {} if token is None else {"Authorization": token})
        with connection.getresponse() as response:
            line = response.readline()
        connection.close()
        if not line:
            return Answer(0, "", None)
        body = json.loads(line)
        if response.status == 200 and "error" not in body:
            return Answer(0, "", body.get("result", body))
        error = body if "code" in body else body["error"]
        return Answer(error["code"], error["message"], None)
