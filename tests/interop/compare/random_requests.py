"""Random requests for every method, made from the schema. Values come from small pools, so that requests
meet each other's keys, leases and users, and each pool holds invalid values too."""
import json
import random

from google.protobuf import json_format

KEYS = [b"", b"\0", b"a", b"a", b"a\0", b"ab", b"b", b"b", b"c", b"d", b"\xff", b"l0/1", b"l1/2"]
LEASES = [0, 0, 1, 1, 2, 3, -5, 99]
NAMES = ["", "root", "root", "ann", "ann", "bob", "\u00e4 b"]
WEIGHTS = {"Put": 20, "Range": 14, "Txn": 14, "DeleteRange": 3, "RangeStream": 4, "LeaseGrant": 4, "Watch": 2,
           "UserAdd": 2, "RoleAdd": 2, "UserGrantRole": 3, "RoleGrantPermission": 3, "Alarm": 0.3, "Defragment": 0.1,
           "Snapshot": 0.1, "AuthDisable": 0.4, "Authenticate": 3}
# Fields that are mostly set, and fields that are seldom set because they make most requests fail or empty.
USUAL = {"key", "name", "user", "role", "ID", "TTL", "perm", "leader", "password", "value", "peerURLs", "version"}
SELDOM = {"ignore_value", "ignore_lease", "count_only", "min_mod_revision", "max_mod_revision", "min_create_revision",
          "max_create_revision", "hashedPassword", "revision", "options"}
WRONG_JSON = [None, True, -1, 1.5, "1e2", "x!", "", [], [None], {}, 1 << 70]


class Requests:
    def __init__(self, seed, methods, peer_url):
        self.random = random.Random(seed)
        self.methods = list(methods.values())
        self.peer_url = peer_url  # a port of the test's on which nothing listens
        self.revision = 1

    def method(self):
        return self.random.choices(self.methods, [WEIGHTS.get(m.name, 1) for m in self.methods])[0]

    def pool(self, field):
        name, owner = field.name, field.containing_type.name
        if field.enum_type:
            return [v.number for v in field.enum_type.values] * 8 + [9]
        if field.type == field.TYPE_BOOL:
            return [True]
        if field.type == field.TYPE_BYTES:
            return {"name": [b"", b"l0", b"l1"], "value": [b"", b"v", self.random.randbytes(20)]}.get(name, KEYS)
        if field.type == field.TYPE_STRING:
            return {"password": ["pw", "pw", "other"], "hashedPassword": ["!", "YQ=="], "service": ["nothing"],
                    "version": ["3.6", "3.6.1", "3.5", "3.7", "4", "x"],
                    "peerURLs": [self.peer_url, self.peer_url, "", "127.0.0.1", self.peer_url + "/x"]}.get(name, NAMES)
        if field.type == field.TYPE_UINT64:
            return [0, 7, 8]
        if name == "lease" or (name == "ID" and owner.startswith("Lease")):
            return LEASES
        if name == "TTL":
            return [100000, 200000, 200000, 9000000001]
        if "rev" in name:
            return [-1, 1, self.revision, self.revision + 1] + [self.revision - self.random.randrange(20)] * 5
        return [-1, 1, 2, 3]

    def set_field(self, message, field, depth):
        place = getattr(message, field.name)
        if field.is_repeated:
            for _ in range(self.random.randint(1, 2)):
                if field.message_type:
                    self.fill(place.add(), depth + 1)
                else:
                    place.append(self.random.choice(self.pool(field)))
        elif field.message_type:
            place.SetInParent()
            self.fill(place, depth + 1)
        else:
            setattr(message, field.name, self.random.choice(self.pool(field)))

    def fill(self, message, depth=0):
        if depth > 4:
            return message
        for field in message.DESCRIPTOR.fields:
            chance = 0.95 if field.name in USUAL else 0.1 if field.name in SELDOM else 0.45
            if not field.containing_oneof and self.random.random() < chance:
                self.set_field(message, field, depth)
        for oneof in message.DESCRIPTOR.oneofs:
            if self.random.random() < 0.97:
                self.set_field(message, self.random.choice(list(oneof.fields)), depth)
        return message

    def as_json(self, request, may_spoil):
        """In any of the spellings that the gateway takes; now and then with a wrong value, or cut short."""
        tree = json_format.MessageToDict(request, preserving_proto_field_name=self.random.random() < 0.5,
                                         use_integers_for_enums=True)
        if self.random.random() < 0.1:
            tree["unknown"] = self.random.choice(WRONG_JSON)
        if may_spoil and tree and self.random.random() < 0.1:
            tree[self.random.choice(sorted(tree))] = self.random.choice(WRONG_JSON)
        text = json.dumps(tree, indent=self.random.choice([None, 1]))
        if may_spoil and self.random.random() < 0.02:
            return json.dumps({"unknown": tree})[:-self.random.randint(1, 5)]
        return text
