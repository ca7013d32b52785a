"""Who counts as a caller, and what is recorded of callers.

    callers_test.py ETCD [CASE...]
"""
import fcntl
import json
import os
import queue
import shutil
import tempfile
import threading

from harness.client import grpc, rpc
from harness.cluster import Cluster, http_get
from harness.pki import Cert, file_of
from harness.proxies import Proxy
from harness.tls_rig import CA, ETCD, ETCDUTL, PATIENCE_S, Server, has, identity, main, outcome, output_of, pair, run

READ = rpc.RangeRequest(key=b"k")


def enable(channel):
    """Returns root's token as metadata."""
    auth = rpc.AuthStub(channel)
    auth.UserAdd(rpc.AuthUserAddRequest(name="root", password="secret"), timeout=PATIENCE_S)
    auth.RoleAdd(rpc.AuthRoleAddRequest(name="root"), timeout=PATIENCE_S)
    auth.UserGrantRole(rpc.AuthUserGrantRoleRequest(user="root", role="root"), timeout=PATIENCE_S)
    auth.AuthEnable(rpc.AuthEnableRequest(), timeout=PATIENCE_S)
    return (("token", auth.Authenticate(rpc.AuthenticateRequest(name="root", password="secret")).token),)


def holder(server, name):
    cert = Cert(name, CA)
    return grpc.secure_channel(server.at["client"], grpc.ssl_channel_credentials(CA.pem, cert.key_pem, cert.pem))


def begin_watch(channel, metadata=()):
    requests = queue.Queue()
    requests.put(rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"k")))
    answers = rpc.WatchStub(channel).Watch(iter(requests.get, None), timeout=PATIENCE_S, metadata=metadata)
    return answers, next(answers)


def certificate_and_password():
    with Server(client_cert_auth="true", trusted_ca_file=CA.file, bcrypt_cost=4, **pair()) as server:
        channel, root = holder(server, "no user"), holder(server, "root")
        answers, _ = begin_watch(channel)
        token = enable(channel)
        try:
            raise AssertionError("a client gives up a watch after %s" % next(answers))
        except grpc.RpcError as e:
            assert e.code() == grpc.StatusCode.UNAVAILABLE, e
        assert not begin_watch(channel, token)[1].canceled
        assert begin_watch(channel)[1].canceled  # so a client without a password does not come back for ever

        # A gateway in front shows its own certificate.
        assert not rpc.KVStub(root).Range.future(READ, timeout=PATIENCE_S).exception()
        passed_on = rpc.KVStub(root).Range.future(READ, timeout=PATIENCE_S, metadata=[("grpcgateway-accept", "*/*")])
        assert passed_on.exception() and "user name is empty" in passed_on.details()


def gateway_without_accept():
    """etcd-io/etcd#23150: etcd's gateway then passed the call on under the name in the member's own certificate."""
    with Server(client_cert_auth="true", trusted_ca_file=CA.file, bcrypt_cost=4, **pair(Cert("root", CA, ["127.0.0.1"]))) as server:
        enable(holder(server, "root"))
        for name, refusal in (None, "user name is empty"), ("root", "CommonName of client"):
            for protocol in "--http1.1", "--http2":
                for path in "kv/range", "auth/user/list":
                    answer = output_of("curl", "-s", protocol, "-H", "Accept:", *identity(Cert(name, CA)),
                                       "https://%s/v3/%s" % (server.at["client"], path), "-d", '{"key":"aw=="}')
                    assert refusal in answer, (name, protocol, path, answer)


def forged_tokens_behind_a_proxy():
    key = os.path.join(tempfile.mkdtemp(dir=os.path.dirname(CA.file)), "key")
    output_of("openssl", "ecparam", "-genkey", "-noout", "-name", "secp384r1", "-out", key)
    flags = ["--bcrypt-cost=4", "--auth-token=jwt,sign-method=ES384,priv-key=" + key]
    with Cluster(ETCD, 1, flags) as cluster, Proxy(cluster) as proxy:
        channel = grpc.insecure_channel(proxy.client)
        auth, kv = rpc.AuthStub(channel), rpc.KVStub(channel)
        head, claims, signature = enable(channel)[0][1].split(".")
        forged = [("token", "%s.%sAAAA.%s" % (head, claims, signature))]
        for number in range(10):
            good = [("token", auth.Authenticate(rpc.AuthenticateRequest(name="root", password="secret")).token)]
            bad = [kv.Range.future(READ, timeout=PATIENCE_S, metadata=forged) for _ in range(30)]
            # Its token is new to the member, and its password must survive the wait.
            auth.UserAdd(rpc.AuthUserAddRequest(name="u%d" % number, password="own"), timeout=PATIENCE_S, metadata=good)
            auth.Authenticate(rpc.AuthenticateRequest(name="u%d" % number, password="own"), timeout=PATIENCE_S)
            assert {call.details() for call in bad} == {"etcdserver: invalid auth token"}


def refused_status_page():
    with Cluster(ETCD, 1, ["--bcrypt-cost=4", "--audit-log=log"]) as cluster:
        member = cluster.members[0]
        enable(grpc.insecure_channel(member.client))
        assert http_get("http://%s/status/data" % member.client, PATIENCE_S)[0] == 401
        member.wait_for_log("/status/data", "user name is empty")


def status_page_needs_a_user():
    with Server(client_cert_auth="true", trusted_ca_file=CA.file, bcrypt_cost=4, **pair()) as server:
        def status_for(name):
            return output_of("curl", "-so/dev/null", "-w%{http_code}", *identity(Cert(name, CA)),
                             "https://%s/status/data" % server.at["client"])
        root = holder(server, "root")
        enable(root)
        rpc.AuthStub(root).UserAdd(rpc.AuthUserAddRequest(name="ann", password="own"), timeout=PATIENCE_S)
        assert [status_for(name) for name in ("ann", "stranger", None)] == ["200", "401", "401"]
        rpc.AuthStub(root).UserDelete(rpc.AuthUserDeleteRequest(name="ann"), timeout=PATIENCE_S)
        assert status_for("ann") == "401"


def v2_root_by_certificate():
    """It counts only with --client-cert-auth, and never at the gateway."""
    for checks in "true", "false":
        with Server(client_cert_auth=checks, trusted_ca_file=CA.file, enable_v2="true", bcrypt_cost=4, **pair()) as server:
            curl, url = ("curl", "-s", *identity(Cert("root", CA))), "https://" + server.at["client"]
            output_of(*curl, "-XPUT", url + "/v2/auth/users/root", "-d", '{"user":"root","password":"two"}')
            output_of(*curl, "-XPUT", url + "/v2/auth/enable")
            for name in "root", "ann":
                seen = rpc.KVStub(holder(server, name)).Range(rpc.RangeRequest(key=b"\0", range_end=b"\0"), timeout=PATIENCE_S)
                assert bool(seen.count) == ((name, checks) == ("root", "true")), (name, checks, seen)
            assert json.loads(output_of(*curl, url + "/v3/kv/range", "-d", '{"key":"AA==","range_end":"AA=="}')).keys() == {"header"}


def put_many(member, count):
    kv = rpc.KVStub(grpc.insecure_channel(member.client))
    for call in [kv.Put.future(rpc.PutRequest(key=b"%0300d" % i), timeout=PATIENCE_S) for i in range(count)]:
        call.result()


def audit_log_on_standard_output():
    """It shares a small pipe, and then a file without O_APPEND, with the member's log."""
    def check(text):
        lines = [json.loads(line) for line in text.splitlines()]
        assert sum(line.get("method") == "Put" for line in lines) == 500, lines[-5:]

    member = Cluster(ETCD, 1, ["--audit-log=/dev/stdout"]).members[0]
    reading, writing = os.pipe()
    member.start(output=writing).wait_healthy()
    os.close(writing)
    assert fcntl.fcntl(reading, fcntl.F_GETPIPE_SZ) < 500 * 300
    put_many(member, 500)  # nobody reads meanwhile
    stopping = threading.Thread(target=member.stop)
    with open(reading) as pipe:
        text = ""
        while text.count('"Put"') < 500 and '"lost"' not in text and "cannot write" not in text:
            text += pipe.readline()
        stopping.start()
        check(text + pipe.read())
    stopping.join()

    with tempfile.NamedTemporaryFile("w+") as file:
        member.start(output=file.fileno()).wait_healthy()
        put_many(member, 500)
        member.stop()
        file.seek(0)
        check(file.read())

    reading, writing = os.pipe()
    member.start(output=writing).wait_healthy()
    put_many(member, 500)
    member.stop()  # although nobody ever reads


def lost_revocation_list():
    with tempfile.TemporaryDirectory() as folder:
        output_of(ETCDUTL, "cert", "create", folder, "--clients=app")
        output_of(ETCDUTL, "cert", "revoke", folder, "app")
        os.remove(folder + "/ca.crl")
        for words, prepare in (("ca.crl is missing", lambda: None),
                               ("another authority", lambda: shutil.copy(folder + "/peer-ca.crl", folder + "/ca.crl"))):
            prepare()
            before = {entry.name: entry.inode() for entry in os.scandir(folder)}
            for command in (["renew", folder], ["create", folder, "--clients=app"], ["revoke", folder, "app"]):
                done = run(ETCDUTL, "cert", *command)
                assert done.returncode == 1, done
                has(done.stderr, words)
            assert before == {entry.name: entry.inode() for entry in os.scandir(folder)}
        for name in ("app.crt", "app.key", "ca.crl"):
            os.remove(os.path.join(folder, name))
        has(output_of(ETCDUTL, "cert", "create", folder, "--clients=app"), "ca.crl, which revokes nothing")


def authority_without_basic_constraints():
    user = Cert("user", CA)
    request = file_of(output_of("openssl", "req", "-new", "-key", CA.key_file, "-subj", "/CN=authority").encode())
    for extensions, trusted in ((b"basicConstraints=CA:TRUE", True), (b"keyUsage=keyCertSign", False),
                                (b"nsCertType=sslCA", False)):
        root = file_of(output_of("openssl", "x509", "-req", "-in", request, "-signkey", CA.key_file,
                                 "-extfile", file_of(extensions)).encode())
        with Server(trusted_ca_file=root, **pair()) as server:
            assert (outcome(server.at["client"], user) == "200") == trusted, extensions
            if not trusted:
                server.wait_line("lacks basicConstraints")


if __name__ == "__main__":
    main(certificate_and_password, gateway_without_accept, forged_tokens_behind_a_proxy, refused_status_page, audit_log_on_standard_output,
         status_page_needs_a_user, v2_root_by_certificate, lost_revocation_list, authority_without_basic_constraints)
