"""Settings of a member as people and templates spell them: flags, variables, YAML and JSON. Seeded.

A value for which Coracle differs from etcd on purpose carries the name of that difference (settings_test.py).
"""
import collections
import copy
import json
import re

# `key` is the YAML key if it is not the flag's name, and "" if there is none. `old` is the name that only Coracle gets.
Setting = collections.namedtuple("Setting", "flag kind value key old", defaults=(None, None))


class Odd(str):
    """A text that meets listed differences."""

    def __new__(cls, text, *differences):
        self = super().__new__(cls, text)
        self.differences = set(differences)
        return self


def join(*parts):
    return Odd("".join(parts), *(name for part in parts for name in getattr(part, "differences", ())))


def pick(rng, usual, rare=(), share=0.15):
    return rng.choice(rare if rare and rng.random() < share else usual)


# ---- values ----------------------------------------------------------------------------------------------------------

TEXTS = ["a", "etcd-1", "node.example.com", "A_b", "q1Zr//8kQx", "//a", "a//", "x+y/z==", "a b", "a#b", "a:b", "a,b",
         "成员", "zürich", "/var/lib/etcd", "/var//lib/etcd/", "./d", "~/d", "a\\b", "it's", '"a"', "$HOST", "{{ a }}",
         "%H", "-a", "--name", "*", "", "123", "1.10", "0x1f", "1e3", "true", "no", "null", "~", "2024-01-01", "1:30"]
ODD_TEXTS = [Odd(text, "invisible") for text in ("a\r", "a\u00a0", "\ufeffa", "\u201ca\u201d")] + [
    Odd(text, "remark") for text in ("a # mine", "a // mine", "/d//本机")]
BOOLS = ["true", "false", "1", "0", "t", "F", "TRUE", "False"], ["", "yes", "off", "tRUE", " true", "2"]
YAML_BOOLS = (["true", "false", "True", "FALSE", "yes", "No", "on", "OFF", "y", "N", "!!bool yes", "~", ""],
              [Odd("'true'", "types"), Odd('"false"', "types"), Odd("1", "types"), Odd("t", "types"), "tRUE", "'no'"])
DURATIONS = (["0", "0s", "5s", "100ms", "1h30m", "1.5h", ".5s", "5.s", "+5s", "-5s", "1µs", "1us", "10m0s", "1s1s",
              "1.0000000001s", "2562047h"], ["", "5", "5 s", "5S", "1d", "1e3s", "1_0s", "2562048h", "s", "."])
HOSTS = ["127.0.0.1", "127.0.0.2", "0.0.0.0", "localhost", "10.0.0.7", "[::1]", "[::]", "[0:0:0:0:0:0:0:1]", "[FD00::A]",
         "[::ffff:10.0.0.7]"]
NAMED_HOSTS = ["etcd-0.etcd.default.svc", "Node1.Example.COM", "a_b", "host.", "[fe80::1%25eth0]", "bücher.example",
               "user@h", "user:secret@h"]
BAD_HOSTS = [Odd("", "hosts"), Odd("[fe80::1%eth0]", "hosts"), Odd("[10.0.0.7]", "hosts"), "::1", "${HOST}", "{{ip}}",
             "a b", "010.0.0.7", "10.7", "LOCALHOST", "[::1", "h\t"]
SOCKETS = ["unix:///run/etcd/client.sock", "unix:/run/etcd.sock", "unixs:///run//e.sock", "unix://localhost:2379",
           "unixs://127.0.0.1:2380", "unix://dir/e.sock", "UNIX:///e", "unix:///a%20b", "unix:///a b", "unix:///数据/e",
           "unix:///e?x=1", Odd("unix:e.sock", "socket"), Odd("unix://", "port"), Odd("unix:///100%", "hosts")]
GATES = ["AllAlpha", "AllBeta", "StopGRPCServiceOnDefrag", "InitialCorruptCheck", "CompactHashCheck", "LeaseCheckpoint",
         "TxnModeWriteWithSharedBuffer", "LeaseCheckpointPersist", "SetMemberLocalAddr", "FastLeaseKeepAlive",
         "PriorityRequest"]
SUITES = ["TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305", "TLS_AES_128_GCM_SHA256",
          "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256", "TLS_RSA_WITH_AES_256_CBC_SHA", "TLS_RSA_WITH_RC4_128_SHA"]


def number(rng, value, in_yaml):
    forms = ["%d" % value] * 4 + ["{:_d}".format(value), "%#x" % value, "%#X" % value, "%#o" % value, bin(value),
                                  "%+d" % value]
    if value >= 0:
        forms += ["0%o" % value, "0%d" % value, "0x_%x" % value]
    if in_yaml:
        return pick(rng, forms + ["%d.0" % value, "%.15e" % value, "%d_" % value, "!!int '%d'" % value, "~", ""],
                    [Odd("'%d'" % value, "types"), "%d.5" % value, "%dk" % value, "1,000", ".inf", "1:30", "''"])
    return pick(rng, forms, ["", " %d" % value, "%d.0" % value, "1e3", "_1", "1_", "1__0", "0x", "0x-1",
                             "8GB", "9" * 20])


def url(rng, port, listens):
    if rng.random() < 0.15:
        return rng.choice(SOCKETS)
    scheme = pick(rng, ["http://", "https://"], ["HTTP://", "Https://", "", "http:/", "http:", "tcp://"], 0.1)
    host = pick(rng, HOSTS if listens else HOSTS + NAMED_HOSTS, BAD_HOSTS + NAMED_HOSTS, 0.08)
    port = pick(rng, [":%d" % port, ":%d" % (port + 10000)],
                [":0", ":0%d" % port, ":000%d" % port, "", ":http", Odd(":", "port"), Odd(":65536", "port")], 0.08)
    return join(scheme, host, port, pick(rng, [""], ["/", "/v3", "?", "?a=b", "#", "#a"], 0.06))


def commas(rng, items, blanks=("", "", " ", "  ", "\t", "\n")):
    parts = [part for item in items for part in (",", rng.choice(blanks), item, pick(rng, [""], blanks))]
    return join(*parts[1:])


def urls(rng, port, listens):
    items = [url(rng, port, listens) for _ in range(rng.choice([1, 1, 1, 2, 3]))]
    return pick(rng, [commas(rng, items)], ["", join(items[0], ",", items[0]), join(items[0], ","), " "], 0.1)


# ---- groups of settings that belong together; each takes (rng, in_yaml) ----------------------------------------------

def nested(flag):
    """The YAML key of a setting of TLS or discovery."""
    if flag.startswith("discovery-"):
        name = flag.removeprefix("discovery-")
        name = {"user": "auth.username", "password": "auth.password"}.get(name, name)
        return "discovery-config.client." + ("secure." if re.match("cert|key|cacert|insecure", name) else "") + name
    side = "peer" if flag.startswith("peer-") else "client"
    return side + "-transport-security." + re.sub("^(peer-)?((client-)?cert-(?=allowed))?", "", flag)


def one_of(rng, plain, in_sections="", others=()):
    """A flag and its YAML key."""
    return rng.choice([(flag, None) for flag in plain.split()] + [(flag, nested(flag)) for flag in in_sections.split()] +
                      list(others))


def texts(rng, in_yaml):
    flag, key = one_of(
        rng, "data-dir wal-dir initial-cluster-token initial-cluster-token auth-token metrics backend-bbolt-freelist-type "
        "distributed-tracing-service-name distributed-tracing-instance-id distributed-tracing-address",
        "cert-file key-file client-cert-file client-key-file trusted-ca-file peer-cert-file peer-key-file "
        "peer-client-cert-file peer-client-key-file peer-trusted-ca-file discovery-cert discovery-key discovery-cacert "
        "discovery-user discovery-password",
        [("client-crl-file", "ClientTLSInfo.CRLFile"), ("peer-crl-file", "PeerTLSInfo.CRLFile")])
    return [Setting(flag, "text", pick(rng, TEXTS, ODD_TEXTS + [Odd(" a", "invisible"), Odd("a ", "invisible")], 0.06), key)]


def boolean(rng, in_yaml):
    return pick(rng, *(YAML_BOOLS if in_yaml else BOOLS))


def booleans(rng, in_yaml):
    flag, key = one_of(
        rng, "initial-election-tick-advance strict-reconfig-check pre-vote enable-pprof force-new-cluster memory-mlock "
        "unsafe-no-fsync enable-grpc-gateway",
        "client-cert-auth auto-tls peer-client-cert-auth peer-auto-tls peer-skip-client-san-verification "
        "discovery-insecure-transport discovery-insecure-skip-tls-verify",
        [("socket-reuse-port", "socket-options.reuse-port"), ("socket-reuse-address", "socket-options.reuse-address")])
    return [Setting(flag, "bool", boolean(rng, in_yaml), key)]


def numbers(rng, in_yaml):
    flag, _ = one_of(rng, "snapshot-count snapshot-catchup-entries max-snapshots max-wals quota-backend-bytes max-txn-ops "
                     "backend-batch-limit max-learners self-signed-cert-validity bcrypt-cost auth-token-ttl "
                     "compaction-batch-limit bootstrap-defrag-threshold-megabytes distributed-tracing-sampling-rate "
                     "max-concurrent-streams max-request-bytes")
    value = pick(rng, [1, 8, 10, 100, 4096, 10000, 1572864, 33554432], [0, -1, 2**31, 8589934592, 2**63 - 1, -2**63])
    if in_yaml:
        value = max(-10**15, min(value, 10**15))  # it may be spelled as a float, which must hold it
    text = number(rng, value, in_yaml)
    if flag == "max-request-bytes" and not 0 < value <= 2**25:
        text = join(text, Odd("", "request size"))
    return [Setting(flag, "number", join(text, Odd("", "large")) if value >= 2**31 else text)]


def timing(rng, in_yaml):
    return [Setting("heartbeat-interval", "number", number(rng, pick(rng, [10, 100, 200], [0, 500]), in_yaml)),
            Setting("election-timeout", "number", number(rng, pick(rng, [1000, 5000, 50000], [0, 50001]), in_yaml))]


def duration(rng, in_yaml):
    if not in_yaml:
        return pick(rng, *DURATIONS)
    return pick(rng, [number(rng, rng.choice([0, 5000000000, 100000000, -1]), True)],
                [Odd("5s", "types"), Odd('"10m"', "types")])


def durations(rng, in_yaml):
    flag, key = one_of(
        rng, "backend-batch-interval grpc-keepalive-min-time grpc-keepalive-interval grpc-keepalive-timeout "
        "warning-apply-duration warning-unary-request-duration corrupt-check-time compact-hash-check-time "
        "compaction-sleep-interval watch-progress-notify-interval downgrade-check-time",
        "discovery-dial-timeout discovery-request-timeout discovery-keepalive-time discovery-keepalive-timeout",
        [("raft-read-timeout", ""), ("raft-write-timeout", "")])
    return [Setting(flag, "number", duration(rng, in_yaml), key)]


def choices(rng, in_yaml):
    flag, usual, rare = rng.choice([
        ("initial-cluster-state", ["new", "existing", ""], ["New", "old", "new "]),
        ("log-level", ["debug", "info", "warn", "error", "panic", "fatal", "INFO", "Warn", "warning", "dpanic", ""], ["trace"]),
        ("log-format", ["json", "console", ""], ["JSON", "text"]),
        ("logger", ["zap"], [Odd("capnslog", "old"), "", "Zap"]),
        ("tls-min-version", ["TLS1.2", "TLS1.3", ""], ["TLS1.1", "tls1.2", "1.2"]),
        ("tls-max-version", ["TLS1.2", "TLS1.3", ""], ["TLS1.1", "TLSv1.3"])])
    return [Setting(flag, "text", pick(rng, usual, rare))]


def compaction(rng, in_yaml):
    retention = pick(rng, ["0", "1", "24", "1000", "+1", "-0", "010", "5m", "1h30m", "1.5h", ""],
                     ["1.5", "1d", "0x10", "1_0", " 1", "-1", Odd("-1h", "retention"), Odd("9999999", "retention")])
    mode = pick(rng, ["periodic", "revision"], [Odd("", "old"), "Periodic"])
    return [Setting("auto-compaction-retention", "text", retention), Setting("auto-compaction-mode", "text", mode)][
        :rng.choice([1, 2])]


def tracing(rng, in_yaml):
    return [Setting("enable-distributed-tracing", "bool", "true"),
            Setting("distributed-tracing-sampling-rate", "number", number(rng, rng.choice([0, 10**6, 10**6 + 1, -1]), in_yaml)),
            Setting("distributed-tracing-address", "line", pick(rng, ["localhost:4317", ":4317", "[::1]:4317"],
                                                                [Odd("collector", "port"), Odd("", "port")]))]


def lists(rng, in_yaml):
    flag, key, usual = rng.choice([(flag, nested(flag), ["etcd", "a.example", "*.example", "Acme Inc", " a", "成员"]) for flag in (
        "peer-cert-allowed-cn", "peer-cert-allowed-hostname", "client-cert-allowed-hostname")] + [
        ("cipher-suites", None, SUITES * 3 + ["TLS_NONE", " " + SUITES[0]]),
        ("log-outputs", None, ["default", "stderr", "stdout", "etcd.log", "./other.log"])])
    items = [rng.choice(usual) for _ in range(rng.choice([1, 1, 2, 3]))]
    if in_yaml:
        return [Setting(flag, "list", pick(rng, [items], [[]]), key)]
    return [Setting(flag, "text", pick(rng, [",".join(items)], [Odd("", "empty item"), Odd(items[0] + ",", "empty item")]))]


def origins(rng, in_yaml):
    if rng.random() < 0.5:
        return [Setting("host-whitelist", "text", pick(rng, ["*", "a.example", "a,b", "a, b", "a,a", "::1,localhost"],
                                                       [Odd("", "empty item"), Odd("a,", "empty item")]))]
    some = commas(rng, rng.sample(["http://a.example:80", "https://b:8443", "HTTP://c:1", "http://[::1]:80"], 2))
    return [Setting("cors", "line", pick(rng, ["*", some], [Odd("", "origins"), Odd("https://a.example", "origins")]))]


def gates(rng, in_yaml):
    def text():
        pairs = [pick(rng, GATES, ["Nope", "allalpha"], 0.03) + pick(rng, ["="], [" = ", ""], 0.1) + pick(rng, *BOOLS, 0.03)
                 for _ in range(rng.choice([1, 2, 3]))]
        return pick(rng, [commas(rng, pairs)], ["", pairs[0] + ",", ",," + pairs[0], pairs[0] + ", "])
    return [Setting("feature-gates", "text", text()) for _ in range(rng.choice([1, 1, 2]))]


def clients(rng, in_yaml):
    both = [Setting("listen-client-urls", "text", urls(rng, 2379, True)),
            Setting("advertise-client-urls", "text", pick(rng, [urls(rng, 2379, False)], ["http://localhost:2379"]))]
    return pick(rng, [both], [both[:1], both[1:]], 0.3)


def listeners(rng, in_yaml):
    flag, port = rng.choice([("listen-peer-urls", 2380), ("listen-metrics-urls", 2381), ("listen-client-http-urls", 2382)])
    return [Setting(flag, "text", urls(rng, port, True))]


def members(rng, in_yaml):
    name = pick(rng, ["a", "etcd-1", "default", "成员", "a b", "node.example.com", "0"], [Odd("a ", "invisible")], 0.03)
    own = [url(rng, 2380 + i, False) for i in range(rng.choice([1, 1, 2]))]
    pairs = [join(name, "=", item) for item in own] + [join("m%d=" % i, url(rng, 2390 + i, False)) for i in range(rng.randrange(3))]
    rng.shuffle(pairs)
    plain = commas(rng, pairs, [""])
    cluster = pick(rng, [plain], [join(plain, Odd(",", "blanks")), join(",", plain), join(plain, ",,z=http://z:1"), join(plain, "\n"),
                                  join(plain, ",=http://unstarted:2380"), join(plain, ",z"), join(plain, ",z= http://z:1"),
                                  join(commas(rng, pairs), Odd("", "blanks")), "default=http://localhost:2380"], 0.5)
    found = [Setting("name", "line", name), Setting("initial-advertise-peer-urls", "text", commas(rng, own)),
             Setting("initial-cluster", "text", cluster)]
    return pick(rng, [found], [found[:1], found[:2], found[:1] + [Setting("listen-peer-urls", "text", "http://0.0.0.0:2390")]], 0.3)


def discovery(rng, in_yaml):
    if rng.random() < 0.3:
        return [Setting("discovery-srv", "text", "example.com"), Setting("discovery-srv-name", "text", rng.choice(["", "a"]))]
    endpoints = rng.sample(["http://a:2379", "b:2379", "[::1]:2379", ":2379", "unix:///e"], 2) + pick(rng, [[]], [[" "]])
    return [Setting("discovery-token", "text", pick(rng, TEXTS[:8], [""]), "discovery-config.token"),
            Setting("discovery-endpoints", "list" if in_yaml else "text", endpoints if in_yaml else ",".join(endpoints),
                    nested("discovery-endpoints"))]


RENAMED = {
    duration: "compact-hash-check-time compaction-sleep-interval corrupt-check-time downgrade-check-time "
              "warning-apply-duration warning-unary-request-duration watch-progress-notify-interval",
    boolean: "enable-distributed-tracing memory-mlock",
    lambda rng, in_yaml: number(rng, rng.choice([1, 1000]), in_yaml):
        "bootstrap-defrag-threshold-megabytes compaction-batch-limit distributed-tracing-sampling-rate max-learners "
        "snapshot-catchup-entries"}
OLD_GATES = {"compact-hash-check-enabled": "CompactHashCheck", "enable-lease-checkpoint": "LeaseCheckpoint",
             "initial-corrupt-check": "InitialCorruptCheck", "stop-grpc-service-on-defrag": "StopGRPCServiceOnDefrag",
             "txn-mode-write-with-shared-buffer": "TxnModeWriteWithSharedBuffer"}


def older(rng, in_yaml):
    """Coracle gets the name of an older etcd, and etcd 3.7 its successor."""
    if rng.random() < 0.3:
        (name, gate), on = rng.choice(list(OLD_GATES.items())), rng.choice(["true", "false"])
        return [Setting("feature-gates", "text", "%s=%s" % (gate, on), old=Setting("experimental-" + name, "bool", on))]
    if not in_yaml and rng.random() < 0.2:  # etcd 3.3
        side = rng.choice(["", "peer-"])
        return [Setting(side + "trusted-ca-file", "text", "ca.crt", old=Setting(side + "ca-file", "text", "ca.crt"))]
    make, flags = rng.choice(list(RENAMED.items()))
    new = Setting(rng.choice(flags.split()), "bool" if make is boolean else "number", make(rng, in_yaml))
    return [new._replace(old=new._replace(flag="experimental-" + new.flag))]


def oldest(rng, in_yaml):
    """What etcd 3.3 takes and later releases do not, for a comparison with 3.3 itself."""
    flag, kind, values = rng.choice([
        ("debug", "bool", BOOLS[0][:2]), ("enable-v2", "bool", BOOLS[0][:2]), ("experimental-initial-corrupt-check", "bool", BOOLS[0][:2]),
        ("log-output", "line", ["default", "stdout", "stderr"]), ("log-package-levels", "line", ["", "rafthttp=WARNING,auth=DEBUG"]),
        ("proxy", "line", ["off"]), ("proxy-dial-timeout", "number", ["0", "1000"]), ("discovery-fallback", "line", ["proxy", "exit"]),
        ("discovery-proxy", "line", ["", "http://127.0.0.1:3128"]), ("experimental-enable-v2v3", "line", [""]),
        ("metrics", "line", ["basic", "extensive"]), ("auth-token", "line", ["simple", ""]), ("max-snapshots", "number", ["0", "5"]),
        ("max-wals", "number", ["0", "5"]), ("snapshot-count", "number", ["0", "100000"]), ("quota-backend-bytes", "number", ["0", "-1"]),
        ("advertise-client-urls", "line", ["http://:2379"]),
        ("grpc-keepalive-interval", "number", ["0"]), ("cors", "line", ["", "*", "a.example", "http://a.example,https://b.example"])])
    return [Setting(flag, kind, rng.choice(values))]


GROUPS = [texts, texts, booleans, numbers, numbers, timing, durations, choices, compaction, tracing, lists, origins, gates,
          clients, clients, listeners, listeners, members, members, members, discovery, older]


# ---- forms -----------------------------------------------------------------------------------------------------------

class Spelling:
    """Arguments, variables, and the text of a configuration file or None."""

    def __init__(self):
        self.args, self.environment, self.file, self.differences = [], [], None, set()

    def note(self, text):
        self.differences |= getattr(text, "differences", set())
        return text

    def __str__(self):
        return "arguments %r, variables %r, file %r" % (self.args, self.environment, self.file)

    def add_flag(self, rng, setting):
        flag, style = rng.choice(["--", "--", "-"]) + setting.flag, rng.random()
        if setting.kind == "bool":
            self.args.append(flag if setting.value == "true" and style < 0.5 else flag + "=" + self.note(setting.value))
        else:
            self.args += [flag + "=" + self.note(setting.value)] if style < 0.5 else [flag, self.note(setting.value)]

    def add_variable(self, setting):
        if re.search(r"#\s", setting.value):
            self.differences.add("remark")
        name = "ETCD_" + setting.flag.upper().replace("-", "_") + "="
        self.environment = [pair for pair in self.environment if not pair.startswith(name)] + [name + self.note(setting.value)]

    def yaml_text(self, rng, text, indent, may_end_line):
        """One of YAML's forms of a text."""
        style = rng.randrange(10)
        self.note(text)
        if style < 4 and re.fullmatch(r"[^\s\-?:,\[\]{}#&*!|>'\"%@`\ufeff]([^\t\r\n]*[^\s:])?", text) and not re.search(": | #", text):
            if re.fullmatch(r"[-+.\d][\w.+-]*|true|no", text):
                self.differences.add("types")
            return ("!!str " if style == 0 and text not in ("null", "~") else "") + text
        if style < 6 and text.isprintable():
            return "'%s'" % text.replace("'", "''")
        if style < 8 and text.isprintable() and text == text.strip() and text and indent is not None:
            return rng.choice(["|-", ">-"] + ["|", ">"] * may_end_line) + "\n" + indent + text
        return json.dumps(text, ensure_ascii=style == 9 or not text.isprintable())

    def yaml_value(self, rng, setting, indent):
        if setting.kind in ("text", "line"):
            return self.yaml_text(rng, setting.value, indent, setting.kind == "text")
        if setting.kind != "list":
            return self.note(setting.value)
        if not setting.value or rng.random() < 0.5:
            return json.dumps(setting.value)
        return "".join("\n%s- %s" % (indent, self.yaml_text(rng, item, None, False)) for item in setting.value)

    def yaml_lines(self, rng, tree, indent):
        for name, value in tree.items():
            key = indent + pick(rng, [name], ['"%s"' % name, name.upper().replace("CORS", "cors"), name + " "], 0.1) + ":"
            if isinstance(value, dict):
                yield key
                yield from self.yaml_lines(rng, value, indent + "  ")
                continue
            text, style = self.yaml_value(rng, value, indent + "    "), rng.randrange(12)
            if "\n" in text or not text or style > 3:
                yield key + " " + text
            elif style == 0:
                yield key + " " + text + " # a remark"
            elif style == 1:
                yield key + "\n" + indent + "    " + text
            elif style == 2 and not indent:
                yield "x-%s: &%s %s\n%s *%s" % (name, name, text, key, name)
            else:
                yield "%s<<:\n  %s %s" % (indent, key, text)

    def json_text(self, tree):
        if isinstance(tree, dict):
            return "{%s}" % ", ".join('"%s": %s' % (name, self.json_text(value)) for name, value in tree.items())
        if tree.kind in ("bool", "number"):
            return self.note(tree.value).replace("1,000", "1 000") or "null"
        return json.dumps(self.note(tree.value))

    def write_file(self, rng, settings):
        tree = {}
        for setting in settings:
            *sections, name = (setting.key or setting.flag).split(".")
            place = tree
            for section in sections:
                place = place.setdefault(section, {})
            place[name] = setting
        if rng.random() < 0.15:
            self.file = self.json_text(tree)
            return
        head = pick(rng, [""], ["---\n", "# etcd\n\n", "\ufeff", "%YAML 1.1\n---\n", "unknown: {a: [1, 2]}\n"], 0.3)
        text = head + "\n".join(self.yaml_lines(rng, tree, "")) + pick(rng, ["\n"], ["", "\n...\n", "\n---\nname: other\n"])
        self.file = text.replace("\n", pick(rng, ["\n"], ["\r\n"]))


def spell(rng, form, settings):
    spelling = Spelling()
    if form == "file":
        spelling.write_file(rng, [setting for setting in settings if setting.key != ""])
        return spelling
    as_flag = {}
    for setting in settings:
        if as_flag.setdefault(setting.flag, form == "flags" or (form == "both" and rng.random() < 0.5)):
            spelling.add_flag(rng, setting)
        else:
            spelling.add_variable(setting)
    if rng.random() < 0.03:
        spelling.args.insert(0, rng.choice(["-v", "--force", "--snapshot=false", "--config=/etc/etcd.conf"]))
    return spelling


def generate(rng, groups=GROUPS):
    """A spelling for etcd, and one for Coracle. They differ only in the names of older releases."""
    form = rng.choice(["flags", "flags", "variables", "variables", "both", "file", "file", "file"])
    groups = [group(rng, form == "file") for group in rng.sample(groups, rng.choice([1, 1, 2]))]
    flags = [{setting.flag for setting in group} for group in groups]
    settings = [setting for group in groups for setting in group]
    # Groups must not contradict each other. An older name may draw other random numbers than its successor.
    if (len(groups) == 2 and flags[0] & flags[1]) or any(setting.old for setting in settings):
        settings = groups[0]
    theirs, ours = spell(copy.copy(rng), form, settings), spell(rng, form, [s.old or s for s in settings])
    ours.differences |= theirs.differences
    if any(s.old for s in settings) and not any("experimental" in arg for arg in ours.args):
        ours.differences.add("old")  # a bad value of an old variable or key only gets a warning
    return theirs, ours
