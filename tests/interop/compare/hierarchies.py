"""Seeded hierarchies of certificates: renewed, cross-signed, constrained, unordered, partly expired, and odd.

The DER is written here, because libraries refuse to write much of what is found in the wild."""
import dataclasses
import datetime
import functools
import hashlib
import ipaddress

from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, ed448, ed25519, padding, rsa
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, PublicFormat

UTF8, PRINTABLE, IA5 = 12, 19, 22
SERVER, CLIENT, ANY_USAGE = "1.3.6.1.5.5.7.3.1", "1.3.6.1.5.5.7.3.2", "2.5.29.37.0"
SIGNS, ENCIPHERS, AGREES, SIGNS_CERTS = 0x80, 0x20, 0x08, 0x04
KEY_ID, KEY_USAGE, NAMES, BASIC, CONSTRAINTS, POLICIES, MAPPINGS, ISSUER_ID, EXPLICIT, USAGE, NO_ANY_POLICY = (
    "2.5.29.%d" % n for n in (14, 15, 17, 19, 30, 32, 33, 35, 36, 37, 54))
DIGESTS = {"sha1": (hashes.SHA1, "1", 5), "sha224": (hashes.SHA224, "3.1", 14), "sha256": (hashes.SHA256, "3.2", 11),
           "sha384": (hashes.SHA384, "3.3", 12), "sha512": (hashes.SHA512, "3.4", 13)}
CURVES = {"p224": ec.SECP224R1, "p256": ec.SECP256R1, "compressed": ec.SECP256R1, "p384": ec.SECP384R1,
          "k256": ec.SECP256K1}
VALID, EXPIRED, EARLY = (-9, 400), (-9, -2), (2, 400)


def tlv(tag, *parts):
    body = b"".join(parts)
    size = len(body).to_bytes((len(body).bit_length() + 7) // 8 or 1, "big")
    return bytes([tag]) + (size if len(body) < 128 else bytes([128 + len(size)]) + size) + body


seq = functools.partial(tlv, 0x30)
TRUE, NULL = tlv(1, b"\xff"), tlv(5)


def integer(value, tag=2):
    return tlv(tag, value.to_bytes((value + (value < 0)).bit_length() // 8 + 1, "big", signed=True))


@functools.cache
def oid(text):
    first, second, *rest = map(int, text.split("."))
    return tlv(6, *(bytes(n >> shift & 127 | (128 if shift else 0) for shift in (21, 14, 7, 0) if n >> shift or not shift)
                    for n in (40 * first + second, *rest)))


def name(common, string=UTF8, mail=None):
    parts = [("2.5.4.3", string, common)] + ([("1.2.840.113549.1.9.1", IA5, mail)] if mail else [])
    return seq(*(tlv(0x31, seq(oid(kind), tlv(tag, text.encode()))) for kind, tag, text in parts))


def general_name(text):
    kind, value = text.split(":", 1)
    if kind == "ip":
        return tlv(0x87, b"".join(ipaddress.ip_address(part).packed for part in value.split("/")))
    if kind == "dir":
        return tlv(0xA4, name(value))
    return tlv({"mail": 0x81, "dns": 0x82, "uri": 0x86}[kind], value.encode())


def key_usage(bits):
    return tlv(3, bytes([(bits & -bits).bit_length() - 1, bits]))


class Key:
    def __init__(self, kind, number):
        self.kind = kind
        if kind in CURVES:
            self.private = ec.derive_private_key(0xC0FFEE << 160 | number, CURVES[kind]())
        elif kind == "rsa":
            self.private = rsa.generate_private_key(65537, 1024)
        else:
            self.private = {"ed25519": ed25519.Ed25519PrivateKey, "ed448": ed448.Ed448PrivateKey}[kind].generate()
        self.public = self.private.public_key().public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
        if kind == "compressed":
            point = self.private.public_key().public_bytes(Encoding.X962, PublicFormat.CompressedPoint)
            self.public = seq(seq(oid("1.2.840.10045.2.1"), oid("1.2.840.10045.3.1.7")), tlv(3, b"\0", point))
        self.id = hashlib.sha256(self.public).digest()[:20]
        self.pkcs8 = self.private.private_bytes(Encoding.DER, PrivateFormat.PKCS8, NoEncryption())

    def signed(self, content, digest="sha256", salt=None):
        """content(algorithm) gives the bytes to sign. A salt chooses PSS for an RSA key."""
        function, for_ecdsa, for_rsa = DIGESTS[digest]
        if self.kind in CURVES:
            algorithm, how = seq(oid("1.2.840.10045.4." + for_ecdsa)), [ec.ECDSA(function())]
        elif self.kind == "rsa" and salt:
            sha256 = seq(oid("2.16.840.1.101.3.4.2.1"), NULL)
            algorithm = seq(oid("1.2.840.113549.1.1.10"), seq(
                tlv(0xA0, sha256), tlv(0xA1, seq(oid("1.2.840.113549.1.1.8"), sha256)), tlv(0xA2, integer(salt))))
            how = [padding.PSS(padding.MGF1(hashes.SHA256()), salt), hashes.SHA256()]
        elif self.kind == "rsa":
            algorithm, how = seq(oid("1.2.840.113549.1.1.%d" % for_rsa), NULL), [padding.PKCS1v15(), function()]
        else:
            algorithm, how = seq(oid("1.3.101.112" if self.kind == "ed25519" else "1.3.101.113")), []
        body = content(algorithm)
        return seq(body, algorithm, tlv(3, b"\0", self.private.sign(body, *how)))


key = functools.cache(Key)


class HugeKey:
    """RSA of 8,676 bits. It is made of two Mersenne primes, because a search for primes takes a minute."""
    P, Q = 2 ** 4253 - 1, 2 ** 4423 - 1
    public = seq(seq(oid("1.2.840.113549.1.1.1"), NULL), tlv(3, b"\0", seq(integer(P * Q), integer(65537))))

    def signed(self, content, digest, salt):
        algorithm, size = seq(oid("1.2.840.113549.1.1.11"), NULL), ((self.P * self.Q).bit_length() + 7) // 8
        body = content(algorithm)
        info = seq(seq(oid("2.16.840.1.101.3.4.2.1"), NULL), tlv(4, hashlib.sha256(body).digest()))
        padded = int.from_bytes(b"\1" + (b"\0" + info).rjust(size - 2, b"\xff"), "big")
        by_p, by_q = (pow(padded, pow(65537, -1, prime - 1), prime) for prime in (self.P, self.Q))
        signature = by_q + (by_p - by_q) * pow(self.Q, -1, self.P) % self.P * self.Q
        return seq(body, algorithm, tlv(3, b"\0", signature.to_bytes(size, "big")))


def moment(days):
    return tlv(23, (datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=days)).strftime("%y%m%d%H%M%SZ").encode())


@dataclasses.dataclass(eq=False)
class Certificate:
    """`issuer` is a Certificate, or None for a root. `extensions` holds (OID, critical, DER), or is None for version 1."""
    subject: bytes
    key: Key
    issuer: object
    serial: int
    extensions: list
    days: tuple = VALID
    issuer_name: bytes = b""  # in place of the issuer's subject
    digest: str = "sha256"
    salt: int = 0

    @property
    def signer(self):
        return self.issuer or self

    @functools.cached_property
    def der(self):
        is_v3 = self.extensions is not None
        listed = [seq(oid(kind), TRUE * critical, tlv(4, value)) for kind, critical, value in self.extensions or ()]
        return self.signer.key.signed(lambda algorithm: seq(
            tlv(0xA0, integer(2)) * is_v3, integer(self.serial), algorithm, self.issuer_name or self.signer.subject,
            seq(*map(moment, self.days)), self.subject, self.key.public, tlv(0xA3, seq(*listed)) * bool(listed)),
            self.digest, self.salt)


def revocation_list(serials):
    return key("p256", 0).signed(lambda algorithm: seq(
        integer(1), algorithm, name("lists"), moment(-1), moment(9), seq(*(seq(integer(n), moment(-1)) for n in serials))))


# The name that is dialled, and the name in the certificate.
USUAL_HOSTS = [("m1.etcd.test", "dns:m1.etcd.test"), ("m1.etcd.test", "dns:*.etcd.test"), ("10.1.2.3", "ip:10.1.2.3"),
               ("fd00::1", "ip:fd00::1")]
DIALLED = ["m1.etcd.test", "M1.etcd.TEST", "m1.etcd.test.", "etcd.test", "a.m1.etcd.test", "m_1.etcd.test",
           "-m.etcd.test", "m+1.etcd.test", "10.1.2.3", "::ffff:10.1.2.3", "fd00::1", "[fd00::1]"]
OTHER_NAMES = ["dns:m1.etcd.test", "dns:M1.ETCD.test", "dns:m1.etcd.test.", "dns:*.etcd.test", "dns:*.test", "dns:*",
               "dns:m*.etcd.test", "dns:etcd.test", "dns:m+1.etcd.test", "dns:localhost", "dns:10.1.2.3", "dns:a..etcd.test",
               "dns:zwölf.etcd.test", "dns:xetcd.test", "ip:10.1.2.3", "ip:127.0.0.1", "ip:64:ff9b::10.1.2.3", "ip:fd00::1",
               "mail:ops@etcd.test", "mail:ops@m1.etcd.test", "mail:ops", "uri:spiffe://etcd.test/m1",
               "uri:https://u@m1.etcd.test:2379/x", "uri:urn:etcd:m1", "uri:https://10.1.2.3", "uri:https://etcd.test./",
               "dir:m1"]
PERMITTED = ["dns:etcd.test", "dns:.etcd.test", "dns:TEST", "dns:", "dns:other.test", "ip:10.0.0.0/255.0.0.0",
             "ip:fd00::/ff00::", "mail:etcd.test", "mail:.etcd.test", "mail:ops@ETCD.test", "uri:etcd.test",
             "uri:.etcd.test", "dir:other"]
EXCLUDED = ["dns:m2.etcd.test", "dns:m1.etcd.test", "dns:other.test", "dns:localhost", "ip:10.1.0.0/255.255.0.0",
            "ip:127.0.0.0/255.0.0.0", "mail:etcd.test", "uri:etcd.test", "dir:m1", "ip:10.0.0.0/255.0.255.0", "dns:test."]
POLICY_A, POLICY_B, ANY_POLICY = "1.2.3.1", "1.2.3.2", "2.5.29.32.0"
ODD_EXTENSIONS = [("1.2.3.4", NULL), ("2.16.840.1.113730.1.1", key_usage(0xC4)), ("1.3.6.1.5.5.7.48.1.5", NULL),
                  ("2.5.29.31", seq(seq(tlv(0xA0, tlv(0xA0, general_name("uri:http://etcd.test/crl")))))),
                  ("1.3.6.1.5.5.7.1.1", seq(seq(oid("1.3.6.1.5.5.7.48.2"), general_name("uri:http://etcd.test/ca"))))]


def parts_of(der):
    """The tag and the content of each value."""
    while der:
        start = 2 + (der[1] - 128 if der[1] > 127 else 0)
        end = start + (int.from_bytes(der[2:start]) if start > 2 else der[1])
        yield der[0], der[start:end]
        der = der[end:]


def listed_in(cert, extension):
    return [part for kind, _, value in cert.extensions or () if kind == extension for part in parts_of(next(parts_of(value))[1])]


def subtrees(cert, wanted):
    """The permitted (0xA0) or excluded (0xA1) names."""
    return [next(parts_of(subtree)) for tag, listed in listed_in(cert, CONSTRAINTS) if tag == wanted
            for _, subtree in parts_of(listed)]


def covers(kind, base, host, by_wildcard=False):
    if kind == 0x87:
        return len(base) == 2 * len(host) and not any((a ^ b) & mask for a, b, mask in zip(host, base, base[len(host):]))
    base, host = base.lower().rstrip(b"."), host.lower().rstrip(b".")
    return (not base or (b"." + host).endswith(b"." + base.lstrip(b"."))
            or (by_wildcard and host == b"*." + base.partition(b".")[2]))


def may_name(authority, kind, host):
    permitted, excluded = ([base for tag, base in subtrees(authority, which) if tag == kind] for which in (0xA0, 0xA1))
    return ((not permitted or any(covers(kind, base, host) for base in permitted))
            and not any(covers(kind, base, host, by_wildcard=True) for base in excluded))


class Hierarchy:
    """`trusted` and `shown` are lists of Certificate. `traits` tells what was done, for reports and counts."""

    def __init__(self, random):
        self.random, self.traits, self.count = random, set(), 0
        self.oddness = random.choice([0, 0.5, 1, 1, 2])
        self.has_policies = random.random() < 0.12
        self.shares_names = random.random() < 0.15
        self.authorities = [self.authority(None)]
        for _ in range(random.randrange(4)):
            self.authorities.append(self.authority(self.authorities[-1]))
        self.leaf = self.make_leaf(self.authorities[-1])
        for _ in range(random.choice([0, 1, 1, 2, 3, 5])):
            random.choice([self.renew, self.renew, self.cross_sign, self.cross_sign, self.roll_over, self.add_twin])(
                random.choice(self.authorities))
        for cert in self.authorities:
            if self.odd("out of date", 0.15):
                cert.days = random.choice([EXPIRED, EXPIRED, EARLY])
        self.trusted = [c for c in self.authorities if random.random() < (0.2 if c.issuer else 0.8)]
        self.trusted += [self.leaf] * self.odd("pinned", 0.05)
        self.trusted = self.trusted or [self.authority(None)]
        rest = [c for c in self.authorities if random.random() < (0.93 if c.issuer else 0.25)]
        rest += random.sample(rest, min(len(rest), self.odd("shown twice", 0.05)))
        random.shuffle(self.trusted)
        random.shuffle(rest)
        self.shown = [self.leaf, *rest]
        self.revoked = []
        if self.odd("revocations", 0.1):
            self.revoked = [999, *(c.serial for c in self.shown if c.issuer and c.serial > 0 and random.random() < 0.3)]

    def constrains_more_than_hosts(self):
        return any(tag not in (0x82, 0x87) for c in self.authorities for which in (0xA0, 0xA1) for tag, _ in subtrees(c, which))

    def allows_hosts(self):
        """Whether authorities that may all name each of the leaf's hosts lead to a trusted certificate."""
        hosts = [(kind, host) for kind, host in listed_in(self.leaf, NAMES) if kind in (0x82, 0x87)]
        fit = [c for c in self.shown[1:] + self.trusted if all(may_name(c, *host) for host in hosts)]
        reached = [self.leaf]
        for cert in reached:
            reached += [c for c in fit if c.key is cert.signer.key and c not in reached]
        return any(cert in self.trusted for cert in reached)

    def odd(self, trait, chance):
        happens = self.random.random() < chance * self.oddness
        self.traits.update([trait] * happens)
        return happens

    def some(self, choices, most):
        return self.random.sample(choices, self.random.randint(1, most))

    def new_key(self, kinds):
        self.count += 1
        return key(self.random.choice(kinds) if self.odd("other key", 0.08) else "p256", self.count)

    def issue(self, subject, own_key, issuer, extensions):
        """Adds what authorities and leaves have in common."""
        self.count += 1
        choice = self.random.choice
        cert = Certificate(subject, own_key, issuer, self.count * (-1 if self.odd("negative serial", 0.005) else 1), extensions)
        if self.random.random() < 0.7:
            extensions.append((KEY_ID, self.odd("critical identifier", 0.004),
                               tlv(4, b"other" if self.odd("other identifier", 0.05) else own_key.id)))
        by_key = tlv(0x80, cert.signer.key.id)
        by_serial = tlv(0xA1, tlv(0xA4, cert.signer.signer.subject)) + integer(cert.signer.serial, 0x82)
        extensions += choice([[], *([(ISSUER_ID, False, seq(named))] for named in (by_key, by_key + by_serial, by_serial))])
        if self.odd("usage", 0.12):
            extensions.append((USAGE, choice([False, True]), seq(*map(oid, self.some([SERVER, CLIENT, ANY_USAGE, "1.2.3"], 3)))))
        if self.has_policies and self.random.random() < 0.85:
            extensions.append((POLICIES, False, seq(*(seq(oid(p)) for p in self.some([POLICY_A, POLICY_B, ANY_POLICY], 2)))))
        if self.odd("odd extension", 0.03):
            kind, value = choice(ODD_EXTENSIONS)
            extensions += [(kind, choice([False, True]), value)] * choice([1, 1, 1, 2])
        if self.odd("other digest", 0.04):
            cert.digest = choice(list(DIGESTS))
        if cert.signer.key.kind == "rsa":
            cert.salt = choice([0, 0, 32, 48])
        if issuer and self.odd("issuer in other bytes", 0.01):
            cert.issuer_name = issuer.subject.replace(b"\x55\x04\x03\x0c", b"\x55\x04\x03\x13")
        if self.odd("version 1", 0.025):
            cert.extensions = None
        return cert

    def authority(self, issuer, like=None, subject=None):
        """`like`: an authority whose subject and key it has."""
        choice, extensions = self.random.choice, []
        if not self.odd("no basic constraints", 0.015):
            length = integer(self.random.randrange(3)) if self.odd("path length", 0.12) else b""
            extensions.append((BASIC, True, seq() if self.odd("no authority", 0.015) else seq(TRUE, length)))
        if self.random.random() < 0.6:
            extensions.append((KEY_USAGE, True, key_usage(SIGNS if self.odd("may not sign", 0.02) else SIGNS_CERTS)))
        if self.odd("name constraints", 0.2):
            lists = [tlv(tag, *(seq(general_name(n)) for n in self.some(names, 3)))
                     for tag, names in ((0xA0, PERMITTED), (0xA1, EXCLUDED))]
            extensions.append((CONSTRAINTS, choice([False, True]), seq(*choice([lists[:1], lists[:1], lists[1:], lists]))))
        if self.odd("authority with names", 0.08):
            extensions.append((NAMES, False, seq(general_name(choice(OTHER_NAMES)))))
        if self.has_policies:
            self.traits.add("policies")
            extensions += self.some([(EXPLICIT, True, seq(integer(self.random.randrange(3), 0x80))),
                                     (MAPPINGS, True, seq(seq(oid(POLICY_A), oid(POLICY_B)))),
                                     (NO_ANY_POLICY, True, integer(self.random.randrange(2)))], 2)
        if like:
            return self.issue(like.subject, like.key, issuer, extensions)
        own_key = self.new_key(["rsa", "rsa", "rsa", "p224", "p384", "k256", "compressed", "ed25519", "ed448"])
        return self.issue(subject or name("ca" if self.shares_names else "ca %d" % self.count), own_key, issuer, extensions)

    def make_leaf(self, issuer):
        choice = self.random.choice
        self.host, own = choice(USUAL_HOSTS)
        names = [own] + (self.some(OTHER_NAMES, 2) if self.odd("more names", 0.35) else [])
        if self.odd("odd host", 0.15):
            self.host, names = choice(DIALLED), self.some(OTHER_NAMES, 6)
        extensions = [(NAMES, self.odd("critical names", 0.1), seq(*map(general_name, names)))]
        extensions += choice([[], [(BASIC, True, seq())], [(BASIC, True, seq(TRUE))]])
        if self.random.random() < 0.6:
            extensions.append((KEY_USAGE, True, key_usage(choice([SIGNS, SIGNS | ENCIPHERS, ENCIPHERS, AGREES]))))
        self.common_name = choice(["m1", "m1", "m1.other.test", "m_1"])
        subject = name(self.common_name, PRINTABLE if self.odd("printable", 0.1) else UTF8,
                       "ops@other.test" if self.odd("mail in subject", 0.2) else None)
        if self.shares_names and self.random.random() < 0.5:
            subject, self.common_name = issuer.subject, "ca"
        leaf = self.issue(subject, self.new_key(["rsa", "p384", "ed25519", "compressed"]), issuer, extensions)
        if self.odd("leaf out of date", 0.02):
            leaf.days = choice([EXPIRED, EARLY])
        return leaf

    def renew(self, old):
        self.traits.add("renewed")
        self.authorities.append(self.authority(old.issuer, like=old))
        old.days = self.random.choice([VALID, EXPIRED])

    def cross_sign(self, old):
        self.traits.add("cross-signed")
        other = self.random.choice(self.authorities)
        if other.key is old.key or self.random.random() < 0.5:
            other = self.authority(None)
            self.authorities.append(other)
        self.authorities.append(self.authority(other, like=old))

    def roll_over(self, old):
        """A root with the same name and a new key. The two sign each other."""
        self.traits.add("rolled over")
        new = self.authority(None, subject=old.subject)
        self.authorities += [new, self.authority(new, like=old), self.authority(old, like=new)]

    def add_twin(self, old):
        self.traits.add("twins")
        self.authorities.append(self.authority(old.issuer, subject=old.subject))
