"""Asks members what their corruption checks have found."""

from harness.checking import Client
from harness.client import rpc
from harness.waiting import wait_for

CORRUPT = 2


class Patient(Client):
    """Its member may just have come back."""

    def call(self, stub, name, request):
        result = None

        def once():
            nonlocal result
            result = super(Patient, self).call(stub, name, request)
            return not result[1] or result[1][0] != "UNAVAILABLE"
        wait_for(once, "%s is answered: %s" % (name, result), 20)
        return result


def values(client):
    for i in range(20):
        assert client.put(b"/v/%02d" % i, b"value-%02d" % i) is None


def corrupt_members(client):
    answer, error = client.call(client.maintenance, "Alarm", rpc.AlarmRequest(action=0))
    assert not error, error
    return {a.memberID for a in answer.alarms if a.alarm == CORRUPT}


def member_id(client):
    return client.status().header.member_id


def log_of(member):
    with open(member.log_path, errors="replace") as f:
        return f.read()
