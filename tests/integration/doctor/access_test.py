"""The doctor says who gets in, and the preflight who would no longer.

    access_test.py ETCD [CASE...]
"""
import os
from pathlib import Path

from harness import foreign, own_network
from harness.cluster import Cluster, debian_etcd, free_ports
from harness.findings import Report
from harness.pki import Cert, file_of
from harness.tls_rig import CA, ETCD, ETCDCTL, SERVER, USER, Server, main, outcome, pair, run
from harness.waiting import wait_for

OTHER_CA = Cert("other authority")
CALLERS = [None, USER, Cert("other user", OTHER_CA)]


def ask(*command, **how):
    done = run(*command, "-w", "json", **how)
    return Report(done.returncode, done.stdout, done.stderr)


def one_member_keeps_an_old_list():
    first, second = Cert("first", CA), Cert("second", CA)
    lists = [file_of(CA.crl(first, second)), file_of(CA.crl(first))]
    cluster = Cluster(ETCD, 2, ["--cert-file", SERVER.file, "--key-file", SERVER.key_file, "--trusted-ca-file", CA.file,
                                "--auto-compaction-at-quota=80"])
    for member, crl, port in zip(cluster.members, lists, free_ports(2), strict=True):
        member.flags = ["--client-crl-file", crl, "--listen-client-urls=http://%s,https://127.0.0.1:%d" % (member.client, port)]
    cluster.members[1].flags += ["--peer-client-cert-auth", "--strict-guards=false"]

    def says(is_old):
        report = ask(ETCDCTL, "--endpoints", cluster.members[0].client, "doctor")
        assert not report.has("warn", "compaction"), report
        return report.has("fail", "guard", "m1") and report.has("fail", "revoked", "m1  admits clients") == is_old
    with cluster:
        wait_for(lambda: says(True), "the doctor sees the old list")
        os.replace(file_of(CA.crl(second, first)), lists[1])
        wait_for(lambda: says(False), "the doctor sees that the lists agree")


def ca_files_after(old):
    """The preflight fails exactly if other clients would get in than before."""
    both = file_of(Path(CA.file).read_bytes() + Path(OTHER_CA.file).read_bytes())
    for settings in ({"ca_file": CA.file}, {"trusted_ca_file": CA.file},
                     {"trusted_ca_file": CA.file, "client_cert_auth": "true"},
                     {"ca_file": OTHER_CA.file, "trusted_ca_file": CA.file},
                     {"ca_file": OTHER_CA.file, "trusted_ca_file": both}):
        def admitted():
            return [outcome(server.at["client"], cert, path="/version") == "200" for cert in CALLERS]
        with Server(source="variables", binary=old, **pair(), **settings) as server:
            before = admitted()
            report = ask(ETCD, "doctor", "--preflight", "--replaces", old, environment=server.environment)
            server.stop()
            server.binary = ETCD
            server.start().wait_healthy()
            assert bool(report.of("fail")) == report.has("fail", "change") == (admitted() != before), (
                settings, before, admitted(), str(report))


def ca_files_after_etcd_3_3():
    ca_files_after(foreign.etcd("3.3"))


def ca_files_after_etcd_3_4():
    ca_files_after(debian_etcd())


def ca_files_after_our_release():
    ca_files_after(foreign.previous())


def a_file_means_more_than_in_etcd_3_3():
    old = foreign.etcd("3.3")
    with Server((), "variables", old, auto_compaction_retention=1) as server:
        file = file_of("".join("%s: '%s'\n" % (name[5:].lower().replace("_", "-"), value)
                               for name, value in server.environment.items()).encode())
        preflight = ETCD, "doctor", "--preflight", "--replaces", old
        assert ask(*preflight, environment={"ETCD_CONFIG_FILE": file}).has("fail", "change", "ignores ETCD_CONFIG_FILE")
        report = ask(*preflight, "--config-file", file)
        assert report.has("warn", "change", "drops history") and not report.of("fail"), report


def open_ports_that_only_the_settings_show():
    own_network.enter()
    guarded = pair() | {"trusted_ca_file": CA.file, "listen_client_urls": "https://0.0.0.0:2379"}
    with Server(**guarded) as server:
        preflight = ETCD, "doctor", "--preflight", *server.args()[1:]
        assert not ask(*preflight).of("fail")
        assert ask(*preflight, "--trusted-ca-file=").has("fail", "open-port", "after its next start")
    guarded["listen_client_urls"] += ",http://0.0.0.0:4001"
    with Server(binary=debian_etcd(), **guarded) as server:
        assert ask(ETCD, "doctor", *server.args()[1:]).has("fail", "open-port", ":4001")


if __name__ == "__main__":
    main(one_member_keeps_an_old_list, ca_files_after_etcd_3_3, ca_files_after_etcd_3_4, ca_files_after_our_release,
         a_file_means_more_than_in_etcd_3_3, open_ports_that_only_the_settings_show)
