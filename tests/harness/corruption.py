"""Gives members something to compare, and asks what their corruption checks have found."""
from harness.client import Client, rpc
from harness.waiting import wait_for


class Patient(Client):
    """Its member may just have come back, or be without a leader: it repeats calls that fail for that reason."""

    def call(self, name, request):
        def once():
            answer, error = Client.call(self, name, request)
            return (not error or error[0] != "UNAVAILABLE") and (answer, error)
        return wait_for(once, "%s is answered" % name)

    def must(self, name, request):
        answer, error = self.call(name, request)
        assert not error, (name, error)
        return answer

    def status(self):
        return self.must("Status", rpc.StatusRequest())


def values(patient):
    for i in range(20):
        patient.must("Put", rpc.PutRequest(key=b"/v/%02d" % i, value=b"value-%02d" % i))


def corrupt_members(patient):
    alarms = patient.must("Alarm", rpc.AlarmRequest(action=rpc.AlarmRequest.GET)).alarms
    return {alarm.memberID for alarm in alarms if alarm.alarm == rpc.CORRUPT}
