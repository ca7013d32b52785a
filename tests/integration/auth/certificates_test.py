"""Users that are named by client certificates.

    certificates_test.py ETCD
"""
import urllib.error
import urllib.request

from harness.pki import Cert
from harness.raw import Side, grpc
from harness.tls_rig import CA, Server, client_context, pair
from harness.verdict import leave
from harness.waiting import wait_for

from callers import BAD_TOKEN, DENIED, NOBODY, READWRITE, Caller, expect, message
from memory import in_memory


def holder(server, name, token=None):
    cert, side = Cert(name, CA), Side(server.at["client"])
    side.channel = grpc.secure_channel(side.endpoint, grpc.ssl_channel_credentials(CA.pem, cert.key_pem, cert.pem))
    return Caller(server, token, side)


def over_http(server, method, path, body=b'{"key":"aw=="}'):
    """With the certificate of root."""
    request = urllib.request.Request("https://" + server.at["client"] + path, body, method=method)
    try:
        return urllib.request.urlopen(request, timeout=60, context=client_context(Cert("root", CA))).read().decode()
    except urllib.error.HTTPError as e:
        return e.read().decode()


def names_count():
    with Server(client_cert_auth="true", trusted_ca_file=CA.file, bcrypt_cost=4, **pair()) as server:
        root, name = holder(server, "root"), "an application with a long name"
        root.add_user("root")
        root.must("Auth/UserAdd", name, None, message(True))
        root.add_role("app", name, (READWRITE, "k"))
        app = holder(server, name)
        stream = app.watch()
        stream.create(b"k")
        token = root.enable().token

        # Neither enabling nor a change of roles disturbs the application.
        calls = [call for number in range(50) for call in (root.start("Auth/RoleAdd", "role %d" % number),
                                                           app.start("KV/Put", "k", "v"))]
        assert all(map(list, calls))
        wait_for(lambda: len(stream.events(0)) == 50, "the watch goes on")

        expect(app.error("KV/Put", "other", "v"), DENIED)
        expect(holder(server, "stranger").error("KV/Range", "k"), DENIED)
        expect(holder(server, "root\0x").error("KV/Range", "k"), DENIED)
        expect(holder(server, "stranger", token).error("KV/Range", "k"), None)
        expect(holder(server, "root", "bad").error("KV/Range", "k"), BAD_TOKEN)
        assert "CommonName of client" in over_http(server, "POST", "/v3/kv/range")  # CVE-2018-16886
        assert NOBODY in over_http(server, "DELETE", "/v2/members/1")


def names_count_only_if_asked_for():
    with Server(trusted_ca_file=CA.file, bcrypt_cost=4, **pair()) as server:
        root = holder(server, "root")
        root.add_user("root")
        root.enable()
        expect(root.error("KV/Range", "k"), NOBODY)


def passwords_are_not_kept():
    """Neither in the buffers of OpenSSL, nor after a refusal. The sizes vary, because freed memory is reused."""
    with Server(client_cert_auth="true", trusted_ca_file=CA.file, bcrypt_cost=4, audit_log="log", **pair()) as server:
        root, mark = holder(server, "root"), "correct-horse"
        root.add_user("root")
        root.enable()
        for name in ("n" * size for size in (5, 100, 150, 200, 300)):
            root.must("Auth/UserAdd", name, "a" * 32 + mark)
            root.log_in(name, "a" * 32 + mark)
            wait_for(lambda: not in_memory(server, mark), "the password leaves the memory")
        login = b'{"name":"%s","password":"%s"}' % (b"n" * 12000, mark.encode())
        assert "CommonName of client" in over_http(server, "POST", "/v3/auth/authenticate", login)
        wait_for(lambda: not in_memory(server, mark), "the refused password leaves the memory")
        server.wait_line("/v3/auth/authenticate", DENIED)


if __name__ == "__main__":
    names_count()
    names_count_only_if_asked_for()
    passwords_are_not_kept()
    leave(0)
