#!/usr/bin/env python3
"""Generated chains and PEM files get the same verdict from us as from etcd 3.7's transport package.

    certificates_test.py TOOL [--chains N] [--files N] [--seed N]

Each chain is judged in two real handshakes, as a client's and as a server's. A verdict is "unusable" (the files are
refused at the start), "refused", or "accepted" with a digest of the chain that the judge has sent from its own files.
known_differences() and is_known() have the cases of tests/facts/differences.md.
"""
import argparse
import base64
import collections
import json
import os
import re
import subprocess
from random import Random

import hierarchies as h
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, PublicFormat

from harness import foreign, pki
from harness.verdict import fail, leave

TLS12, TLS13 = 0x303, 0x304
BYTE_ORDER_MARK = b"\xef\xbb\xbf"
AUTHORITY = [(h.BASIC, True, h.seq(h.TRUE))]
FOR_HOST = [(h.NAMES, False, h.seq(h.general_name("dns:m1")))]
ROOT = h.Certificate(h.name("root"), h.key("p256", 100), None, 1, AUTHORITY)
MIDDLE = h.Certificate(h.name("middle"), h.key("p256", 101), ROOT, 2, AUTHORITY)
LEAF = h.Certificate(h.name("m1"), h.key("p256", 102), MIDDLE, 3, FOR_HOST)
STRANGER = h.Certificate(h.name("stranger"), h.key("p256", 103), None, 4, AUTHORITY)
OLD_LINK = h.Certificate(ROOT.subject, ROOT.key, STRANGER, 5, AUTHORITY, digest="sha1")
EC_PARAMETERS = ("EC PARAMETERS", h.oid("1.2.840.10045.3.1.7"))


def pem(label, der, width=64):
    text = base64.b64encode(der).decode()
    lines = [text[at:at + width] for at in range(0, len(text), width)]
    return "\n".join(["-----BEGIN %s-----" % label, *lines, "-----END %s-----" % label, ""]).encode()


def bundle(*certs):
    return b"".join(pem("CERTIFICATE", cert.der) for cert in certs)


def is_known(made, theirs, ours):
    """OpenSSL's rules are not Go's. But no chain passes whose authorities forbid one of its hosts."""
    if theirs.startswith("unusable"):  # our own certificate, which the other end cannot parse
        return ours.startswith("refused")
    if theirs.startswith("accepted"):
        return "subtree violation" in ours and made.constrains_more_than_hosts()
    is_odd = re.search("failed to parse|cannot parse|cannot be matched|unhandled critical|name: (URI|email)", theirs) or (
        "unknown authority" in theirs and (made.traits & {"other key", "other digest", "odd extension"}
                                           or made.constrains_more_than_hosts()))
    return ours.startswith("accepted") and is_odd and made.allows_hosts()


class Judges:
    def __init__(self, tool, **environment):
        def start(*command):
            return subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, errors="replace",
                                    env=os.environ | environment)
        self.theirs = start(foreign.program("handshakes-3.7"))
        self.ours = start(tool, self.theirs.stdout.readline().strip())
        self.counts = collections.Counter()

    def ask(self, role, shown=(LEAF, MIDDLE), host="m1", cn="", version=TLS13, **contents):
        """Returns etcd's line and ours. `contents` are those of the files ca, cert, key and crl."""
        contents = {"ca": bundle(ROOT), "cert": bundle(LEAF), "key": pem("PRIVATE KEY", LEAF.key.pkcs8), "crl": None} | contents
        paths = {name: "" if content is None else pki.write(os.path.join(pki.FOLDER, name), content)
                 for name, content in contents.items()}
        case = {"role": role, **paths, "host": host, "cn": cn}
        other_end = {"shown": [base64.b64encode(cert.der).decode() for cert in shown], "version": version,
                     "shownKey": base64.b64encode(shown[0].key.pkcs8).decode()}
        print(json.dumps(case | other_end), file=self.theirs.stdin, flush=True)
        theirs = self.theirs.stdout.readline()
        print("\t".join(case.values()), file=self.ours.stdin, flush=True)
        ours = self.ours.stdout.readline()
        assert theirs and ours, "a judge has ended"
        return theirs.strip(), ours.strip()

    def compare(self, kind, story, role, made=None, **case):
        theirs, ours = self.ask(role, **case)
        verdict = theirs.split()[0]
        self.counts[kind, verdict] += 1
        if ours != theirs and (verdict == "accepted" or ours.split()[0] != verdict):
            if made and is_known(made, theirs, ours):
                self.counts["known differences"] += 1
                return
            fail("%s %s, %s:\n  etcd: %s\n  ours: %s" % (kind, story, role, theirs, ours))

    def end(self):
        for process in (self.ours, self.theirs):
            process.stdin.close()
            assert process.wait() == 0


def parsed_by_go(judges, certs):
    """Leaves out those with which etcd would not start: see known_differences()."""
    if not judges.ask("dial", ca=bundle(*certs), shown=[STRANGER])[0].startswith("unusable"):
        return certs
    return [cert for cert in certs if len(certs) > 1 and parsed_by_go(judges, [cert])]


def compare_chain(judges, policy_judges, seed):
    random = Random(seed)
    made = h.Hierarchy(random)
    if made.has_policies:
        judges = policy_judges
    trusted = bundle(*parsed_by_go(judges, made.trusted) or [STRANGER])
    story = "%s %s" % (seed, sorted(made.traits))
    for role in ("serve", "dial"):
        judges.compare("chain", story, role, made, ca=trusted, shown=made.shown, host=made.host,
                       version=random.choice([TLS12, TLS13]), cn=random.choice([""] * 12 + [made.common_name] * 3 + ["M1"]),
                       crl=h.revocation_list(made.revoked) if made.revoked and role == "serve" else None)
    is_announced = made.leaf.digest != "sha224" and made.leaf.signer.key.kind != "ed448"  # see known_differences()
    if random.random() < 0.25 and is_announced:
        judges.compare("own chain", story, random.choice(["serve", "serve", "dial"]), made,
                       version=random.choice([TLS12, TLS13]), cert=bundle(*made.shown),
                       key=pem("PRIVATE KEY", made.leaf.key.pkcs8))


def inside(change):
    """Changes the lines between BEGIN and END."""
    def changed(text):
        begin, rest = text.split(b"\n", 1)
        body, end = rest.split(b"-----END")
        return begin + b"\n" + change(body) + b"-----END" + end
    return changed


# What templates, editors and shells do to a block.
MISHAPS = {
    "empty lines": lambda text: text.replace(b"\n", b"\n\n"),
    "one empty line": inside(lambda body: body.replace(b"\n", b"\n\n", 1)),
    "empty first line": inside(lambda body: b"\n" + body),
    "empty last line": inside(lambda body: body + b"\n"),
    "indented body": inside(lambda body: b"".join(b"  \t" + line for line in body.splitlines(True))),
    "blanks for line ends": inside(lambda body: body.replace(b"\n", b" ") + b"\n"),
    "blanks at line ends": lambda text: text.replace(b"\n", b" \t\n"),
    "carriage returns": lambda text: text.replace(b"\n", b"\r\n"),
    "two carriage returns": lambda text: text.replace(b"\n", b"\r\r\n"),
    "header": inside(lambda body: b"Comment: made by hand\n" + body),
    "header and empty line": inside(lambda body: b"Proc-Type: 4,NONE\nA: b\n\n" + body),
    "text before": lambda text: b"Bag Attributes\n    friendlyName: m1\nsubject=CN = m1\n" + text,
    "text behind": lambda text: text + b"# the end\n\0\n",
    "no last line end": lambda text: text[:-1],
    "indented": lambda text: b"".join(b"  " + line for line in text.splitlines(True)),
    "commented out": lambda text: b"#" + text,
    "quoted": lambda text: b'"' + text[:-1] + b'"\n',
    "escaped line ends": lambda text: text.replace(b"\n", b"\\n") + b"\n",
    "one line": lambda text: text.replace(b"\n", b" ") + b"\n",
    "no padding": lambda text: text.replace(b"=", b""),
    "foreign character": inside(lambda body: body[:20] + b"_" + body[21:]),
    "other end label": lambda text: text.replace(b"-----END ", b"-----END X"),
    "four dashes": lambda text: text.replace(b"-----\n", b"----\n"),
    "begun twice": lambda text: text[:60] + b"\n" + text,
    "no end": lambda text: text[:text.index(b"-----END")],
    "cut off": lambda text: text[:len(text) // 2],
}


def file_of(random, story, blocks):
    texts = [pem(label, der, random.choice([64, 64, 64, 76, 61, 10000])) for label, der in blocks]
    for i in range(len(texts)):
        if random.random() < 0.3:
            story.append(random.choice(list(MISHAPS)))
            texts[i] = MISHAPS[story[-1]](texts[i])
    return b"".join(texts)


def private_block(random, key):
    forms = [PrivateFormat.PKCS8] + [PrivateFormat.TraditionalOpenSSL] * (key.kind != "ed25519")
    label = random.choice(["", "", "RSA ", "RSA ", "EC ", "EC ", "ED25519 ", "ENCRYPTED ", "X"]) + "PRIVATE KEY"
    return label, key.private.private_bytes(Encoding.DER, random.choice(forms), NoEncryption())


def compare_files(judges, seed):
    random = Random(seed)
    story, choice = [seed], random.choice
    key = h.key(choice(["p256", "p256", "rsa", "ed25519"]), 104)
    usage = [(h.KEY_USAGE, True, h.key_usage(choice([h.SIGNS, h.ENCIPHERS, h.AGREES])))]
    own = h.Certificate(h.name("own"), key, MIDDLE, 6, usage)
    secret = private_block(random, key)
    if random.random() < 0.25:
        forms = [PublicFormat.SubjectPublicKeyInfo] + [PublicFormat.PKCS1] * (key.kind == "rsa")
        public = choice([key.private.public_key().public_bytes(Encoding.DER, form) for form in forms]
                        + [own.der] * (key.kind != "ed25519"))
        files = {"key": file_of(random, story, [secret]),
                 "cert": file_of(random, story, [(choice(["PUBLIC KEY", "RSA PUBLIC KEY", "CERTIFICATE"]), public)])}
        judges.compare("token keys", story, {"p256": "ES256", "rsa": "RS256", "ed25519": "EdDSA"}[key.kind], **files)
        return
    chain = [("CERTIFICATE", own.der)] + [(choice(["CERTIFICATE"] * 5 + ["X509 CERTIFICATE"]), cert.der)
                                          for cert in (MIDDLE, OLD_LINK)[:random.randrange(3)]]
    secrets = choice([[secret], [secret], [EC_PARAMETERS, secret], [secret, private_block(random, STRANGER.key)]])
    if random.random() < 0.3:
        chain = secrets = choice([chain + secrets, secrets + chain])
    trusted = [(choice(["CERTIFICATE"] * 4 + ["X509 CERTIFICATE", "TRUSTED CERTIFICATE"]), cert.der)
               for cert in random.sample([ROOT, STRANGER], 2)]
    # The first block stays whole: see "a CA file without certificates" in known_differences().
    files = {"ca": bundle(STRANGER) + file_of(random, story, trusted), "cert": file_of(random, story, chain),
             "key": file_of(random, story, secrets)}
    judges.compare("files", story, choice(["serve", "dial"]), version=choice([TLS12, TLS13]), **files)


def known_differences(judges):
    own_key = pem("PRIVATE KEY", LEAF.key.pkcs8)
    negative = h.Certificate(ROOT.subject, ROOT.key, None, -1, AUTHORITY)
    undecodable = h.Certificate(LEAF.subject, LEAF.key, ROOT, 7, [*FOR_HOST, ("2.16.840.1.113730.1.1", False, h.NULL)])
    edwards = h.Certificate(LEAF.subject, h.key("ed25519", 104), ROOT, 8, [])
    for what, verdicts, role, case in (
            ("a CA file without certificates", "refused unusable", "serve", {"ca": b"nothing\n"}),
            ("a key in the CA file", "unusable accepted", "serve", {"ca": bundle(ROOT) + own_key}),
            ("an unused authority that Go cannot parse", "unusable accepted", "serve", {"ca": bundle(negative, ROOT)}),
            ("a needed authority that Go cannot parse", "unusable accepted", "serve", {"ca": bundle(negative)}),
            ("a byte order mark", "unusable accepted", "serve", {"key": BYTE_ORDER_MARK + own_key}),
            ("no certificate behind the leaf", "refused unusable", "serve", {"cert": bundle(LEAF) + pem("CERTIFICATE", b"x")}),
            ("parameters before a key for tokens", "unusable accepted", "ES256", {"key": pem(*EC_PARAMETERS) + own_key}),
            ("a certificate as the public key for EdDSA", "unusable accepted", "EdDSA",
             {"cert": bundle(edwards), "key": pem("PRIVATE KEY", edwards.key.pkcs8)}),
            ("an own leaf whose signature the client does not announce", "accepted refused", "serve",
             {"cert": bundle(h.Certificate(LEAF.subject, LEAF.key, ROOT, 9, [], digest="sha224"))}),
            ("an extension that OpenSSL cannot decode", "accepted refused", "serve", {"shown": [undecodable]}),
            ("a root's serial number is revoked", "refused accepted", "serve",
             {"shown": [LEAF, MIDDLE, ROOT], "crl": h.revocation_list([ROOT.serial])}),
            ("a trusted intermediate is revoked", "accepted refused", "serve",
             {"shown": [LEAF], "ca": bundle(MIDDLE), "crl": h.revocation_list([MIDDLE.serial])})):
        lines = judges.ask(role, **case)
        if [line.split()[0] for line in lines] != verdicts.split():
            fail("%s: %s" % (what, lines))


def rare_chains(judges):
    """What the generator does not make."""
    def leaf(issuer, *extensions):
        return h.Certificate(LEAF.subject, LEAF.key, issuer, 13, list(extensions))

    def excluding(excluded, name, copies=1):
        constraints = excluded if isinstance(excluded, bytes) else h.seq(h.tlv(0xA1, h.seq(h.general_name(excluded))))
        issuer = h.Certificate(MIDDLE.subject, MIDDLE.key, ROOT, 16, AUTHORITY + [(h.CONSTRAINTS, False, constraints)] * copies)
        return {"shown": [leaf(issuer, (h.NAMES, False, h.seq(h.general_name(name)))), issuer]}

    def confined_to(user, subject):
        constraints = h.seq(h.tlv(0xA0, h.seq(h.tlv(0xA4, h.name(user)))))
        issuer = h.Certificate(MIDDLE.subject, MIDDLE.key, ROOT, 18, AUTHORITY + [(h.CONSTRAINTS, True, constraints)])
        return {"shown": [h.Certificate(subject, LEAF.key, issuer, 19, FOR_HOST), issuer]}

    huge = h.Certificate(h.name("huge"), h.HugeKey(), STRANGER, 14, AUTHORITY)
    link = h.seq(h.oid("1.3.6.1.5.5.7.2.1"), h.tlv(h.PRINTABLE, b"http://etcd.test/"))  # should be IA5
    policy = (h.POLICIES, False, h.seq(h.seq(h.oid(h.POLICY_A), h.seq(link))))
    strict = h.Certificate(MIDDLE.subject, MIDDLE.key, ROOT, 15, [*AUTHORITY, (h.EXPLICIT, True, h.seq(h.integer(0, 0x80)))])
    for what, verdict, case in (
            ("a huge key that is trusted", "accepted", {"shown": [leaf(huge)], "ca": bundle(huge)}),
            ("a huge key that is shown", "refused", {"shown": [LEAF, MIDDLE, huge]}),
            ("a malformed link in a policy", "accepted", {"shown": [leaf(ROOT, policy)]}),
            ("a required policy is missing", "refused", {"shown": [LEAF, strict]}),
            ("a signature with SHA-1", "refused",
             {"shown": [h.Certificate(LEAF.subject, LEAF.key, ROOT, 17, FOR_HOST, digest="sha1")]}),
            ("another host is excluded", "accepted", excluding("dns:m2.etcd.test", "dns:m1.etcd.test")),
            ("a host below a wildcard is excluded", "refused", excluding("dns:m2.etcd.test", "dns:*.etcd.test")),
            ("an excluded host with a final dot", "refused", excluding("dns:etcd.test", "dns:m1.etcd.test.")),
            ("an exclusion with a final dot", "refused", excluding("dns:etcd.test.", "dns:m1.etcd.test")),
            ("an excluded address in its IPv6 form", "refused", excluding("ip:10.0.0.0/255.0.0.0", "ip:::ffff:10.1.2.3")),
            ("mail below an excluded domain", "refused", excluding("mail:etcd.test", "mail:ops@m1.etcd.test")),
            ("mail beside an excluded domain", "accepted", excluding("mail:etcd.test", "mail:ops@xetcd.test")),
            ("a URI below an excluded domain", "refused", excluding("uri:etcd.test", "uri:spiffe://m1.etcd.test/x")),
            ("a URI beside an excluded domain", "accepted", excluding("uri:etcd.test", "uri:spiffe://xetcd.test/x")),
            ("a second common name behind the permitted one", "refused",
             confined_to("alice", h.seq(h.name("alice")[2:], h.name("root")[2:]))),
            ("constraints that nobody can decode", "refused", excluding(h.NULL, "dns:m1.etcd.test")),
            ("constraints that are given twice", "refused", excluding("dns:etcd.test", "dns:m1.etcd.test", 2))):
        lines = judges.ask("serve", **case)
        if [line.split()[0] for line in lines] != [verdict, verdict]:
            fail("%s: %s" % (what, lines))


def bounded_search(judges):
    """Each of these has signed all the others, so there are more paths than could ever be tried."""
    keys = [h.key("p256", 200 + i) for i in range(7)]
    roots = [h.Certificate(h.name("maze"), key, None, 10, AUTHORITY) for key in keys]
    maze = [h.Certificate(root.subject, root.key, other, 11, AUTHORITY) for root in roots for other in roots]
    lines = judges.ask("serve", shown=[h.Certificate(LEAF.subject, LEAF.key, roots[0], 12, FOR_HOST), *maze])
    assert all(line.startswith("refused") and "attempts limit reached" in line for line in lines), lines


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("tool")
    parser.add_argument("--chains", type=int, default=200)
    parser.add_argument("--files", type=int, default=100)
    parser.add_argument("--seed", type=int, default=1)
    args = parser.parse_args()
    judges = Judges(args.tool)
    # OpenSSL loses 42 bytes for a certificate that has policyConstraints and no policies.
    policy_judges = Judges(args.tool, ASAN_OPTIONS=os.environ.get("ASAN_OPTIONS", "") + ":detect_leaks=0")
    known_differences(judges)
    rare_chains(policy_judges)
    bounded_search(judges)
    compare_chain(judges, policy_judges, "1/943")  # its circles once used up the bound on issuers
    for number in range(args.chains):
        compare_chain(judges, policy_judges, "%d/%d" % (args.seed, number))
    for number in range(args.files):
        compare_files(judges, "%d/%d" % (args.seed, number))
    judges.end()
    policy_judges.end()
    judges.counts += policy_judges.counts
    print(dict(judges.counts))
    # A generator whose cases all end alike would show nothing.
    assert min(judges.counts["chain", "accepted"], judges.counts["chain", "refused"]) >= args.chains // 4
    assert min(judges.counts["files", "accepted"], judges.counts["files", "unusable"]) >= args.files // 10
    leave()


main()
