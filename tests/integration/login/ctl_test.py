#!/usr/bin/env python3
"""etcdctl logs in in all the ways that people use, and again when its token has ended.

    ctl_test.py ETCDCTL [ETCD ETCDUTL]        without ETCD: against Debian's etcd
"""
import json
import os
import pty
import signal
import subprocess
import sys
import termios
import types
import urllib.request

from harness.certificates import make_certificates
from harness.client import try_post
from harness.cluster import Cluster, debian_etcd
from harness.programs import clean_environment, run
from harness.waiting import PATIENCE_S, wait_for

from common import CHEAP_PASSWORDS, Etcdctl, equal

ROOT = "--user=root:secret"
ANN = "--user=ann:a:b"


def set_up(ctl):
    for line in ("user add root:secret", "user add ann:a:b", "role add low", "role add high",
                 "role grant-permission low readwrite a c", "role grant-permission high read c --from-key",
                 "role grant-permission high write d", "user grant-role ann low", "user grant-role ann high"):
        ctl(*line.split())


def end_tokens(ctl, password="a:b"):
    ctl(ROOT, "user", "passwd", "ann", "--interactive=false", stdin=password + "\n")


def watches_outlive_tokens(ctl):
    watch, expected = ctl.start(ANN, "watch", "-i"), []
    for i, step in enumerate([lambda: None, lambda: ctl("auth", "enable"), lambda: end_tokens(ctl)]):
        step()
        watch.type("watch a%d --rev=1" % i)
        for key in ["a%d" % k for k in range(i, -1, -1)]:
            ctl(ANN, "put", key, str(i))
            expected += ["PUT", key, str(i)]
            wait_for(lambda: watch.text().split() == expected, lambda: (expected, watch.text(), watch.errors()))
    watch.end(signal.SIGKILL)


def a_watch_with_a_shared_certificate_outlives_auth_enable(etcdctl, etcd, etcdutl):
    """Until the client has logged in, the server takes the certificate's name, which is no user's."""
    folder = make_certificates(etcdutl)
    with Cluster(etcd, flags=[CHEAP_PASSWORDS, "--client-cert-auth"], tls=folder) as cluster:
        ctl = Etcdctl(etcdctl, "https://" + cluster.members[0].secure_client)
        ctl.command += ["--cacert=%s/ca.crt" % folder, "--cert=%s/member.crt" % folder, "--key=%s/member.key" % folder]
        ctl("user", "add", "root:secret")
        watch = ctl.start(ROOT, "watch", "k", "--rev=1")
        ctl("put", "k", "before")
        wait_for(watch.text, watch.errors)
        ctl("auth", "enable")
        ctl(ROOT, "put", "k", "after")
        wait_for(lambda: "after" in watch.text(), watch.errors)
        watch.end(signal.SIGKILL)


def a_failed_login_ends_only_the_new_watch(ctl):
    watch = ctl.start(ANN, "watch", "-i")
    watch.type("watch b7 --rev=1")
    ctl(ROOT, "put", "b7", "1")
    wait_for(watch.text, watch.errors)
    end_tokens(ctl, "other")
    watch.type("watch b8")
    wait_for(lambda: "authentication failed" in watch.errors(), watch.errors)
    ctl(ROOT, "put", "b7", "2")
    wait_for(lambda: watch.text().split()[3:] == ["PUT", "b7", "2"], watch.errors)
    end_tokens(ctl)
    watch.type("watch b8 --rev=1")
    ctl(ROOT, "put", "b8", "3")
    wait_for(lambda: watch.text().split()[6:] == ["PUT", "b8", "3"], watch.errors)
    equal(watch.end(signal.SIGKILL)[2].count("watch was canceled"), 1)


def keepalives_outlive_tokens(ctl):
    keepalive = ctl.start(ANN, "lease", "keep-alive", ctl(ANN, "lease", "grant", "15").split()[1])
    wait_for(lambda: "keepalived" in keepalive.text(), keepalive.errors)
    end_tokens(ctl)
    before = keepalive.text().count("keepalived")
    wait_for(lambda: keepalive.text().count("keepalived") > before, keepalive.errors)
    keepalive.end(signal.SIGKILL)


def calls_outlive_tokens(ctl, member):
    mirror = ctl.start(ROOT, "make-mirror", "--prefix=x", "--dest-prefix=b", "--dest-user=ann:a:b", member.client)
    for value in "12":
        ctl(ROOT, "put", "x1", value)
        wait_for(lambda: ctl(ROOT, "get", "b1") == "b1\n%s\n" % value, "the mirror writes")
        end_tokens(ctl)
    mirror.end(signal.SIGKILL)
    equal(ctl.run(ROOT, "make-mirror", "--prefix=x", "--dest-prefix=b", member.client),
          (1, "", "Error: etcdserver: user name is empty"), "the source's user must not reach the destination")


def ways_to_log_in(ctl, member):
    put = ("put", "a", "1")
    equal(ctl("--user=ann", "--password=a:b", *put), "OK\n")
    equal(ctl(*put, ETCDCTL_USER="ann:a:b"), "OK\n")
    equal(ctl("--user=ann", *put, ETCDCTL_PASSWORD="a:b"), "OK\n")
    equal(ctl("--user=ann", *put, stdin="a:b\r\n"), "Password: \nOK\n")
    with urllib.request.urlopen("http://%s/v3/auth/authenticate" % member.client,
                                b'{"name":"ann","password":"a:b"}', PATIENCE_S) as answer:
        equal(ctl("--auth-jwt-token", json.load(answer)["token"], "--user=ignored", *put), "OK\n")
    ctl(ANN, "endpoint", "health")
    equal(ctl(ANN, "lock", "alock", "echo", "held"), "held\n")
    for args, code, error in [
        (("--user=ann:wrong", *put), 2, "authentication failed, invalid user ID or password"),
        (("--user=ann:", *put), 1, "user name is empty"),
        (("--auth-jwt-token=x", *put), 1, "invalid auth token"),
        ((ANN, "put", "z", "1"), 1, "permission denied"),
        ((ROOT, "user", "add", "", "--no-password"), 1, "user name is empty"),
    ]:
        equal(ctl.run(*args), (code, "", "Error: etcdserver: " + error), args)
    equal(ctl.run("--user=ann:wrong", "endpoint", "health")[0], 1)
    code, _, errors = ctl.start(ANN, "watch", "0").end()
    equal(code, 5)
    assert "FailedPrecondition" not in errors and "permission denied" in errors, errors


def no_password_is_empty_or_cut(ctl):
    member = types.SimpleNamespace(client=ctl.endpoints.split(",")[0])

    def user(line, typed=""):
        done = run(*ctl.command, ROOT, "user", *line.split(), stdin=typed, status=None)
        return done.returncode, done.stderr

    for name, line in ("empty", "add empty --interactive=false"), ("colon", "add colon:"):
        code, said = user(line, "\n")
        assert code == 0 and "only by certificate" in said, said
        assert "no password user" in str(try_post(member, "auth/authenticate", {"name": name})), name
    equal(user("add none --no-password"), (0, ""))
    for line, typed in ("add bob", "word\nnext line\n"), ("passwd bob", "windows\r\n"), ("passwd bob", "no-end"):
        equal(user(line + " --interactive=false", typed), (0, ""))
        ctl("--user=bob:" + typed.splitlines()[0], "user", "get", "bob")
    equal(user("passwd bob", "two words\n" * 2), (0, ""))
    for line, typed, refusal in [("add eve --interactive=false", "five words in a row\n", "has a blank"),
                                 ("passwd bob --interactive=false", " word\n", "has a blank"),
                                 ("add root:", "", "empty password"), ("add root --interactive=false", "\n", "empty password"),
                                 ("passwd root --interactive=false", "", "empty password"),
                                 ("passwd bob --interactive=false", "\n", "empty password"),
                                 ("passwd bob --interactive=false", "no\0 end\n", "zero byte")]:
        code, said = user(line, typed)
        assert code and refusal in said, (line, said)
    ctl("--user=bob:two words", "user", "get", "bob")


def the_terminal_hides_the_password(ctl):
    for interrupt in False, True:
        keyboard, terminal = pty.openpty()
        echoes = lambda: bool(termios.tcgetattr(terminal)[3] & termios.ECHO)
        with subprocess.Popen(ctl.command + ["--user=ann", "get", "a"], stdin=terminal, stdout=subprocess.PIPE,
                              env=clean_environment()) as process:
            prompt, echoed = process.stdout.read(10), echoes()
            if interrupt:
                process.send_signal(signal.SIGINT)
            else:
                os.write(keyboard, b"a:b\n")
            equal(process.wait(PATIENCE_S), -signal.SIGINT if interrupt else 0)
        equal((prompt, echoed, echoes()), (b"Password: ", False, True))


def auth_check_agrees_with_the_server(ctl):
    for question, answer in [
        ("get a", "Allowed by: low"),
        ("get b e", "Allowed by: high low"),
        ("get a --from-key", "Allowed by: high low"),
        ("get 0 b", 'Denied: no role of user ann may read "0"'),
        ("del b --prefix", "Allowed by: low"),
        ("del b d", 'Denied: no role of user ann may write "c"'),
        ("del d", "Allowed by: high"),
        ("del d --prefix", 'Denied: no role of user ann may write "d\\x00"'),
    ]:
        code = 0 if answer.startswith("Allowed") else 1
        equal(ctl.run(ANN, "auth", "check", "ann", *question.split()), (code, answer + "\n", ""), question)
        equal(ctl.run(ANN, *question.replace("del b d", "del b d --range").split())[0], code, question)
    equal(json.loads(ctl(ROOT, "auth", "check", "root", "put", "", "--prefix", "-w", "json")),
          {"allowed": True, "roles": ["root"]})
    equal(json.loads(ctl.run(ROOT, "auth", "check", "ann", "put", "z", "-w", "json")[1]),
          {"allowed": False, "denied_key": "eg=="})


def main():
    with Cluster(sys.argv[2] if len(sys.argv) > 2 else debian_etcd(), flags=[CHEAP_PASSWORDS]) as cluster:
        ctl = Etcdctl(sys.argv[1], cluster.endpoints())
        set_up(ctl)
        watches_outlive_tokens(ctl)
        a_failed_login_ends_only_the_new_watch(ctl)
        keepalives_outlive_tokens(ctl)
        calls_outlive_tokens(ctl, cluster.members[0])
        ways_to_log_in(ctl, cluster.members[0])
        the_terminal_hides_the_password(ctl)
        no_password_is_empty_or_cut(ctl)
        auth_check_agrees_with_the_server(ctl)
        if len(sys.argv) > 2:  # etcd serves /v2/members only with --enable-v2
            assert "cluster is healthy" in ctl(ANN, "cluster-health")
    if len(sys.argv) > 2:
        a_watch_with_a_shared_certificate_outlives_auth_enable(*sys.argv[1:])


if __name__ == "__main__":
    main()
