"""Any method of the API by its name, over gRPC or the JSON gateway. Messages are dicts in the
gateway's form, except that bytes may be given as they are. Of a stream, the first message counts."""
import base64
import collections
import csv
import http.client
import json
import os
import threading

from harness.verdict import skip

from common import TESTS, WAIT_S

try:
    import grpc
    from google.protobuf import descriptor_pb2, json_format, message_factory
except ImportError:
    skip("python3-grpcio is not installed")

Answer = collections.namedtuple("Answer", "code text message")
MESSAGES = {}


def facts(name):
    with open(os.path.join(TESTS, "facts", name)) as table:
        return list(csv.DictReader(table, delimiter="\t"))


def name_of(row):
    return ("Health" if row["service"].endswith("Health") else "") + row["method"]


METHODS = {name_of(row): row for row in facts("services.tsv")}


def load_schema(build_dir):
    with open(os.path.join(build_dir, "proto", "schema.pb"), "rb") as schema:
        MESSAGES.update(message_factory.GetMessages(descriptor_pb2.FileDescriptorSet.FromString(schema.read()).file))


def to_json(message):
    return json.dumps(message, default=lambda data: base64.b64encode(data).decode())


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
        self.channel = grpc.insecure_channel(member.client, [("grpc.enable_http_proxy", 0)])

    def serves(self, method):
        return True

    def call(self, method, message, token=None):
        row = METHODS[method]
        path = "/%s/%s" % (row["service"], row["method"])
        request = json_format.Parse(to_json(message), MESSAGES[row["request"]]()).SerializeToString()
        options = {"timeout": WAIT_S, "metadata": [] if token is None else [("token", token)]}
        try:
            if row["server_stream"] == "1":
                data = self.first_of_stream(path, request, row["client_stream"] == "1", options)
            else:
                data = self.channel.unary_unary(path)(request, **options)
        except grpc.RpcError as error:
            return Answer(error.code().value[0], error.details(), None)
        if data is None:
            return Answer(0, "", None)
        response = MESSAGES[row["response"]].FromString(data)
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
        return METHODS[method]["path"] != "-"

    def call(self, method, message, token=None):
        connection = http.client.HTTPConnection(self.address, timeout=WAIT_S)
        connection.request("POST", METHODS[method]["path"], to_json(message),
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
