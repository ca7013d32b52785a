"""Plants a different marker in each kind of secret, lets the programs work and fail, and searches all that they print,
send and leave, also in base64 and hex. The settings come from the programs' own lists, so a new one is covered.

    markers_test.py ETCD [CASE...]"""
import base64
import concurrent.futures
import contextlib
import itertools
import json
import os
import re
import resource
import signal
import socket
import subprocess
import tempfile
import threading
from pathlib import Path

from harness import programs, s3
from harness.cluster import free_ports, http_get
from harness.tls_rig import CA, ETCD, ETCDCTL, ETCDUTL, SERVER, Server, has, main, pair
from harness.verdict import skip_part
from harness.waiting import PATIENCE_S, wait_for

BACKUP = ETCD + "-backup"
ROOT = Path(__file__).resolve().parents[3]
VALUE, PASSWORD, IN_URL, SETTING, KEY, CLOUD = (
    "Marker%sOf9Secret" % kind for kind in ("Value", "Password", "Url", "Setting", "Key", "Cloud"))
MARKERS = [VALUE, PASSWORD, IN_URL, SETTING, KEY, CLOUD]
NOBODY = "127.0.0.1:%d" % free_ports(1)[0]
PRIVATE_KEY = "-----BEGIN PRIVATE KEY-----\nMII/%s\n%s==\n-----END PRIVATE KEY-----" % (KEY, KEY)
URLS = ["http://root:%s@%s" % (IN_URL, NOBODY), "root:%s@%s" % (IN_URL, NOBODY), "https://%s@%s/x" % (IN_URL, NOBODY),
        "http://root:{0}/#{0},{0}@= {0}@{1}".format(IN_URL, NOBODY)]


def forms(secret):
    plain = secret.encode()
    shifted = (base64.b64encode(b"x" * shift + plain)[4:-4] for shift in range(3))
    return [plain, plain.hex().encode(), *shifted]


def assert_clean(place, content, secrets=MARKERS):
    content = content.encode() if isinstance(content, str) else content
    for secret in secrets:
        for form in forms(secret):
            at = content.find(form)
            assert at < 0, "%s shows %s: %r" % (place, secret, content[max(at - 200, 0):at + 100])


def assert_clean_files(folder, secrets):
    files = [path for path in Path(folder).rglob("*") if path.is_file()]
    assert files, folder
    for path in files:
        with contextlib.suppress(FileNotFoundError):
            assert_clean(path, path.read_bytes(), secrets)


def quietly(*command, status=None, **how):
    """Runs a command, whose output must hold no marker. Returns the output."""
    done = programs.run(*command, status=status, **how)
    assert_clean((command, how), done.stdout + done.stderr)
    return done.stdout + done.stderr


def all_of(calls):
    """Reports every leak, and not only the first."""
    def leak(call):
        try:
            call()
        except AssertionError as failure:
            return str(failure)
        return None

    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        leaks = list(filter(None, pool.map(leak, calls)))
    assert not leaks, "%d of %d:\n%s" % (len(leaks), len(calls), "\n".join(leaks[:25]))
    return len(calls)


def flags_of(*command):
    return sorted(set(re.findall(r"^ +(?:-\w, )?--([a-z0-9-]+)", programs.run(*command).stdout, re.M)))


def variable_of(flag, prefix="ETCD_"):
    return prefix + flag.upper().replace("-", "_")


# ── Wrong settings ──────────────────────────────────────────────────────────────────────────────

def failed_start(words=(), variables=(), yaml=None):
    """The member logs its settings and then fails to open its audit log, so it neither listens nor dials."""
    with tempfile.TemporaryDirectory() as folder, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(folder + "/notify")
        if yaml is not None:
            Path(folder, "etcd.yaml").write_text(yaml + "\naudit-log: /dev/null/audit\n")
            words = ["--config-file=etcd.yaml"]
        said = quietly(ETCD, "--audit-log=/dev/null/audit", *words, cwd=folder,
                       environment={"NOTIFY_SOCKET": folder + "/notify", **dict(variables)})
        with contextlib.suppress(BlockingIOError):
            while True:
                assert_clean(("the service's status", words, variables), manager.recv(4096, socket.MSG_DONTWAIT))
        return said


def wrong_settings_of_a_member():
    table = (ROOT / "src/member/config/config_table.h").read_text()
    secret_flags = re.findall(r'X\(\w+, \w+, "([\w-]+)", "[^"]*", [^,]+, SECRET', table) or ["discovery-password"]
    flags = [flag for flag in flags_of(ETCD, "--help") if flag not in ("audit-log", *secret_flags)]
    assert len(flags) > 100, flags
    ways = itertools.cycle([lambda flag, value: {"words": ["--%s=%s" % (flag, value)]},
                            lambda flag, value: {"variables": {variable_of(flag): value}},
                            lambda flag, value: {"yaml": "%s: %s" % (flag, json.dumps(value))}])
    urls, starts = itertools.cycle(URLS), []
    for flag in flags:
        starts += [next(ways)(flag, value) for value in (next(urls), "one=" + next(urls), next(urls), PRIVATE_KEY)]
    for secret, (number, flag) in itertools.product(secret_flags, enumerate(flags)):
        starts += [[{"words": ["--%s=x --%s=%s" % (flag, secret, SETTING)]},
                    {"words": ["--" + flag, "--%s=%s" % (secret, SETTING)]},
                    {"variables": {variable_of(flag): 'x\n%s=%s' % (variable_of(secret), SETTING)}}][number % 3]]
    for secret in secret_flags:
        for value in (SETTING, SETTING + "\r", "\u201c%s\u201d" % SETTING, "%s #%s" % (SETTING, SETTING)):
            starts += [{"words": ["--" + secret, value]}, {"words": ["-%s=%s" % (secret, value)]},
                       {"variables": {variable_of(secret): value}}]
        starts += [{"words": words} for words in (
            ["--" + secret, "my", SETTING], ["--%s=my" % secret, SETTING], ["%s=%s" % (secret, SETTING)],
            ["---%s=%s" % (secret, SETTING)], ["--%s %s" % (secret, SETTING)], ["--%sx=%s" % (secret, SETTING)])]
        has(failed_start(variables={variable_of(secret): "a #b"}), "cannot open the audit log")  # a valid password
    for value in SETTING, "jwt,sign-method=HS256,priv-key=" + SETTING, "jwt,sign-method=HS256,pub-key=" + SETTING:
        starts += [{"words": ["--auth-token", value]}, {"words": ["--auth-token=" + value]},
                   {"variables": {"ETCD_AUTH_TOKEN": value}}]
    has(failed_start(variables={"ETCD_NAME": "a\nETCD_DISCOVERY_PASSWORD=b"}), "ETCD_NAME", "missing value or quote")
    has(failed_start(["--listen-peer-urls=ftp://root:%s@host:1" % IN_URL]), "ftp://(hidden)@host:1")
    return all_of([lambda start=start: failed_start(**start) for start in starts])


def wrong_flags_of_the_tools():
    brief = ["--dial-timeout=20ms", "--command-timeout=20ms"]
    calls = []

    def add(*command, **variables):
        calls.append(lambda: quietly(*command, environment={"ETCDCTL_ENDPOINTS": NOBODY, **variables}, cwd=folder))

    secret_flags = ("user", "password", "auth-jwt-token")
    flags = flags_of(ETCDCTL, "options")
    assert set(secret_flags) < set(flags), flags
    for flag, url in zip(flags, itertools.cycle(URLS)):
        if not flag.startswith("discovery-srv"):  # that would ask a name server
            for value in (url, PRIVATE_KEY, "--password=" + PASSWORD, "x --user root:" + PASSWORD):
                add(ETCDCTL, *brief, "--%s=%s" % (flag, value), "endpoint", "health")
    for url in URLS:
        add(ETCDCTL, *brief, "doctor", ETCDCTL_ENDPOINTS=url)
        add(ETCDCTL, *brief, "snapshot", "save", "copy.db", ETCDCTL_ENDPOINTS=url)
        add(ETCDCTL, "--debug", "--timeout=20ms", "ls", ETCDCTL_API="2", ETCDCTL_ENDPOINTS=url)
        add(ETCDCTL, *brief, "member", "add", "two", "--peer-urls", url)
        add(ETCDUTL, "snapshot", "status", url)
        add(ETCD, "grpc-proxy", "start", "--endpoints", url, "--listen-addr", "none")
        add(ETCD, "gateway", "start", "--endpoints", url, "--listen-addr", "none")
    for words in (["-password=" + PASSWORD], ["---password=" + PASSWORD], ["--password " + PASSWORD],
                  ["-uroot:" + PASSWORD], ["--pasword=" + PASSWORD], ["--user=root:" + PASSWORD, "--password=x"]):
        add(ETCDCTL, *brief, "get", "key", *words)
        add(ETCDCTL, "--timeout=20ms", *words, "ls", ETCDCTL_API="2")
    for flag in secret_flags:
        add(ETCDCTL, *brief, "-" + flag, PASSWORD, "get", "key")
        add(ETCDCTL, *brief, "member", "-" + flag, PASSWORD, "list")
    add(ETCDCTL, *brief, "get", "key", ETCDCTL_PASWORD=PASSWORD)
    add(ETCDCTL, *brief, "get", "key", "--endpoints=https://etcd.invalid:1",
        HTTPS_PROXY="http://root:%s@%s" % (IN_URL, NOBODY))
    with tempfile.TemporaryDirectory() as folder:
        return all_of(calls)


def wrong_settings_of_the_backup():
    names = set(re.findall(r'"(BACKUP_[A-Z0-9_]+)"', (ROOT / "src/cmd/backup/settings.c").read_text()))
    assert len(names) > 15, names
    with tempfile.TemporaryDirectory() as folder:
        usual = {"ETCDCTL_ENDPOINTS": NOBODY, "ETCDCTL_DIAL_TIMEOUT": "20ms", "ETCDCTL_COMMAND_TIMEOUT": "20ms",
                 "ETCDCTL_USER": "root:" + PASSWORD, **s3.settings_for("ftp://" + NOBODY), "AWS_SECRET_ACCESS_KEY": CLOUD}
        wrong = list(zip(sorted(names), itertools.cycle(URLS))) + [("ETCDCTL_ENDPOINTS", url) for url in URLS]
        wrong += [("BACKUP_COPY_TO", "s3://KEY:%s/%s@bucket/path" % (CLOUD, CLOUD)), ("BACKUP_KEY_FILE", PRIVATE_KEY)]
        calls = [lambda words=words, name=name, value=value: quietly(
            BACKUP, *words, cwd=tempfile.mkdtemp(dir=folder), environment={**usual, "BACKUP_DIR": "nightly", name: value})
            for name, value in wrong for words in (["nightly"], ["--check"])]
        calls += [lambda: quietly(BACKUP, "list", "s3://bucket/path", environment={
            **usual, "AWS_ENDPOINT_URL": "ftp://KEY:%s@%s" % (CLOUD, NOBODY)})]
        calls += [lambda: quietly(BACKUP, "list", folder, environment={"BACKUP_KEY_FILE": KEY})]
        return all_of(calls)


# ── Running members ─────────────────────────────────────────────────────────────────────────────

def root_at(*endpoints):
    """etcdctl's words for root's login."""
    return [ETCDCTL, "--endpoints", ",".join(endpoints), "--cacert", CA.file, "--user", "root:" + PASSWORD,
            "--dial-timeout=60s", "--command-timeout=60s"]


def enable_auth(url):
    for words in (["user", "add", "root", "--new-user-password", PASSWORD], ["auth", "enable"]):
        quietly(ETCDCTL, "--endpoints", url, "--cacert", CA.file, "--command-timeout=60s", *words, status=0)


def ordinary_work():
    with tempfile.TemporaryDirectory() as folder, Server(
            **pair(), bcrypt_cost=4, log_level="debug", audit_log=folder + "/audit", enable_v2="true") as member:
        url = "https://" + member.at["client"]
        enable_auth(url)
        root = root_at(url)
        login = programs.run("curl", "-s", "--cacert", CA.file, url + "/v3/auth/authenticate", "-d",
                             json.dumps({"name": "root", "password": PASSWORD}))
        token = json.loads(login.stdout)["token"].split(".")[0]
        for number in range(40):  # so that the secret is a small part of its file
            quietly(*root, "put", "lasting/%d" % number, stdin="x" * 100_000, status=0)
            if number == 20:
                quietly(*root, "put", "secret", VALUE, status=0)
        quietly(*root, "put", "secret", VALUE, "--lease=1", status=1)
        quietly(*root, "txn", stdin='value("secret") = "%s"\n\nput a b\n\n\n' % VALUE, status=0)
        quietly(*root, "--user", "root:wrong" + PASSWORD, "get", "secret", status=2)
        quietly(*root, "--user", "", "put", "secret", VALUE, status=1)
        for words in ("endpoint status -w json", "member list", "user get root --detail", "du", "doctor", "top"):
            quietly(*root, *words.split())
        odd = "line\nbreak\x1b[2J"
        quietly(*root, "user", "add", odd, "--no-password", status=0)
        assert "\x1b" not in quietly(*root, "auth", "check", odd, "read", "key")

        deleted = json.loads(quietly(*root, "del", "secret", "-w", "json", status=0))["header"]["revision"]
        quietly(*root, "compaction", "--physical", deleted, status=0)
        quietly(*root, "defrag", status=0)
        assert_clean_files(Path(member.dir, "member/store"), [VALUE])
        quietly(*root, "snapshot", "save", folder + "/copy.db", status=0)

        secrets = [*MARKERS, token, SERVER.key_pem.decode().split("\n")[1]]
        assert_clean("the metrics", http_get("http://%s/metrics" % member.at["metrics"])[1], secrets)
        member.stop()
        assert_clean("the log", member.log_text(), secrets)
        assert_clean_files(folder, secrets)
        # Raft carries values and simple tokens to the other members, so its log holds them.
        wal = Path(member.dir, "member/wal").rename(folder + "/wal")
        assert_clean_files(wal, [secret for secret in secrets if secret not in (VALUE, token)])
        assert_clean_files(member.dir, secrets)


class PlainWay:
    """Forwards connections to a member's plain port, and counts those that could carry a login. HTTP/2 compresses its
    headers, so each such connection counts."""

    def __init__(self):
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.url = "http://127.0.0.1:%d" % self.listener.getsockname()[1]
        self.target, self.count = None, 0
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self):
        def copy(source, sink):
            with contextlib.suppress(OSError):
                while data := source.recv(65536):
                    self.count += data.startswith(b"PRI * HTTP/2") or b"\nauthorization:" in data.lower()
                    sink.sendall(data)
                sink.shutdown(socket.SHUT_WR)

        while True:
            near = self.listener.accept()[0]
            with contextlib.suppress(OSError):
                far = socket.create_connection(("127.0.0.1", int(self.target.split(":")[1])))
                for ends in ((near, far), (far, near)):
                    threading.Thread(target=copy, args=ends, daemon=True).start()


def member_behind(way, advertised):
    member = Server(**pair(), bcrypt_cost=4, listen_client_urls="https://{client},http://{http}",
                    advertise_client_urls=advertised, enable_v2="true")
    way.target = member.at["http"]
    return member


def a_plain_url_in_the_list():
    commands = [words.split() for words in (
        "endpoint status --cluster", "endpoint health --cluster", "endpoint hashkv --cluster", "defrag --cluster",
        "top --cluster", "member can-stop one", "doctor")]
    way = PlainWay()
    with member_behind(way, way.url + ",https://{client}") as member:
        url = "https://" + member.at["client"]
        has(quietly(ETCDCTL, "--endpoints", url, "--cacert", CA.file, *commands[0], status=0), way.url)  # no login
        quietly(ETCDCTL, "--endpoints", url, "--ca-file", CA.file, "set", "/key", "value", status=0,
                environment={"ETCDCTL_API": "2"})
        enable_auth(url)
        way.count = 0
        for words in commands:
            quietly(*root_at(url), *words, status=0 if "--cluster" in words else None)
            assert way.count == 0, words

        member.stop()
        member.settings["advertise_client_urls"] = way.url
        member.start()
        wait_for(lambda: url not in quietly(*root_at(url), "member", "list"), "the new URL is published")
        for words in commands[:-2]:
            said = quietly(*root_at(url), *words)
            has(said, way.url + " would get the password or token without TLS", "add it to --endpoints")
            assert way.count == 0, words
        quietly(*root_at(url), *commands[0], status=2)
        has(quietly(ETCDCTL, "--endpoints", url, "--ca-file", CA.file, "--username", "root:" + PASSWORD, "get", "/key",
                    status=0, environment={"ETCDCTL_API": "2"}), "value")
        assert way.count == 0
        for endpoints in ([url, way.url], ["http://" + member.at["http"]]):
            has(quietly(*root_at(*endpoints), *commands[0], status=0), way.url)

        way.count = 0
        added = quietly(*root_at(url), "member", "add", "two", "--peer-urls=http://" + NOBODY, "--learner", status=0)
        has(quietly(*root_at(url), "member", "can-stop", added.split()[1], status=0), "can be stopped")
        assert way.count == 0


def a_proxy_with_the_systems_authorities():
    way = PlainWay()
    with member_behind(way, way.url + ",https://{client}") as member, tempfile.TemporaryFile("w+") as log:
        address = "127.0.0.1:%d" % free_ports(1)[0]
        proxy = subprocess.Popen(
            [ETCD, "grpc-proxy", "start", "--listen-addr", address, "--endpoints-auto-sync-interval=50ms",
             "--endpoints", "https://localhost:" + member.at["client"].split(":")[1]],
            env=programs.clean_environment(SSL_CERT_FILE=CA.file), stderr=log)
        try:
            wait_for(lambda: log.seek(0) == 0 and "autoSync" in log.read(), "the proxy has taken the list")
            quietly(ETCDCTL, "--endpoints", address, "--command-timeout=60s", "put", "key", VALUE, status=0)
        finally:
            proxy.terminate()
            proxy.wait(PATIENCE_S)
        assert way.count == 0


def crashes():
    """The kernel says in a process's status whether it has dumped its core, wherever that went."""
    limit = resource.getrlimit(resource.RLIMIT_CORE)[1]

    def crash(number, **variables):
        member = Server(secure=())
        member.environment = variables
        member.wrapper = ["env", "--default-signal=QUIT", "--chdir=" + member.cluster.dir, "prlimit",
                          "--core=%s:" % ("unlimited" if limit < 0 else limit)]
        with member:
            assert os.stat("/proc/%d/environ" % member.process.pid).st_uid == os.getuid()  # the doctor reads it
            member.may_exit(-number)
            os.kill(member.process.pid, number)
            ending = os.waitid(os.P_PID, member.process.pid, os.WEXITED | os.WNOWAIT)
            member.wait_exit(-number)
            has(member.log_text(), "fatal signal " + number.name)
            return ending.si_code == os.CLD_DUMPED

    for number in (signal.SIGQUIT, signal.SIGABRT, signal.SIGSEGV, signal.SIGBUS):
        assert not crash(number), number
    if limit == 0 or not re.fullmatch(r"[\w.%-]+\n", Path("/proc/sys/kernel/core_pattern").read_text()):
        skip_part("this machine writes no core files into a process's folder")
    else:
        assert crash(signal.SIGQUIT, CORACLE_CORE_FILES="on")
    with Server(secure=()) as member:
        said = programs.run("sh", "-c", 'ulimit -Sc "$(ulimit -Hc)"; ulimit -c; "$@" sh -c "ulimit -c"', "-", ETCDCTL,
                            "--endpoints", member.at["client"], "lock", "name", "--").stdout.split()
        assert said[0] == said[1], said  # a user's command keeps its own core files


def the_backups_password():
    with tempfile.TemporaryDirectory() as folder, Server(**pair(), bcrypt_cost=4) as member:
        url = "https://" + member.at["client"]
        enable_auth(url)
        os.chmod(folder, 0o755)
        Path(folder, "backup.conf").write_text(
            "BACKUP_DIR=%s/nightly\nETCDCTL_ENDPOINTS=%s\nETCDCTL_CACERT=%s\n" % (folder, url, CA.file))
        command = [BACKUP, "--config", folder + "/backup.conf"]
        quietly(*command, status=1)
        secrets = Path(folder, "backup.secrets")
        secrets.write_text("ETCDCTL_USER='root:%s'\n" % PASSWORD)
        secrets.chmod(0o600)
        quietly(*command, status=0)
        secrets.write_text(secrets.read_text() + "%s==\n" % PASSWORD)
        has(quietly(*command, "--check", status=0), "backup.secrets:2: this is not a setting")
        if os.getuid():
            return skip_part("only root can run a check as another user")
        programs.run("chown", "-R", "65534", folder + "/nightly")
        with open(BACKUP) as program:  # nobody cannot enter every checkout
            has(quietly("/proc/self/fd/%d" % program.fileno(), *command[1:], "--check", status=0, user=65534,
                        pass_fds=[program.fileno()], environment={"ASAN_OPTIONS": "detect_leaks=0"}), "ok")
        return None


main(wrong_settings_of_a_member, wrong_flags_of_the_tools, wrong_settings_of_the_backup, ordinary_work,
     a_plain_url_in_the_list, a_proxy_with_the_systems_authorities, crashes, the_backups_password)
