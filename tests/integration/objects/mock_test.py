#!/usr/bin/env python3
"""Objects in an S3 that fails, delays and loses answers; TLS, addresses, encryption and credentials."""
import os
import tempfile
from pathlib import Path

from harness import s3
from harness.cluster import free_ports
from harness.pki import Cert
from harness.verdict import run_cases
from harness.waiting import PATIENCE_S, wait_for

from contract import LARGE, Place, check_objects, check_one_winner, check_pages


def begin(certificate=None):
    mock = s3.Mock(certificate)
    return mock, Place("s3://backups/site one", mock.settings)


def completes(request):
    return request.command == "POST" and "uploadId" in request.query


def contract():
    mock, place = begin()
    mock.page_size = 2
    mock.objects |= {key: s3.Stored(b"") for key in ("site one/", "site one/.x", "site one/a\0b", "site one2/x")}
    check_objects(place)
    check_pages(place, 7)
    check_one_winner(place)
    assert not mock.uploads, "a refused upload leaves no parts"


def old_listings():
    """A server of ListObjects v1 ignores or refuses v2, and need not name the next marker."""
    for refuses in False, True:
        mock, place = begin()
        mock.list_version, mock.names_marker, mock.page_size = 1, refuses, 2
        if refuses:
            mock.fault = lambda request: "list-type" in request.query and s3.error(501, "NotImplemented")
        check_pages(place, 7)
        mock.objects |= {"site one/" + key: s3.Stored(b"") for key in ("a+ %41/1", "b/1", "b/2", "c")}
        assert place.names("") == ["a+ %41/", "b/", "c", "many/"]
    mock.fault = lambda request: request.query.update(marker="")
    assert "no next page" in place.refuses("ERR_IO", "list", "", "")


def passing_failures():
    mock, place = begin()
    mock.fail_next(s3.error(503, "SlowDown"), "drop", s3.error(409, "ConditionalRequestConflict"), (502, "<html>", {}))
    place.do("put", "a", content=b"1")
    mock.fail_next(s3.error(400, "IncompleteBody"), s3.error(400, "ClientDisconnect"), s3.error(429, "TooManyRequests"))
    place.do("delete", "none")
    mock.fail_next((499, "", {}), (520, "<html>", {}), (524, "<html>", {}))
    place.do("delete", "none")
    mock.fail_next("cut", (200, "<ListBucketResult>", {}), s3.error(500, "InternalError"))
    assert place.names("") == ["a"]
    mock.fail_next(s3.error(200, "InternalError"), when=completes)
    place.do("put", "b", content=LARGE)
    mock.fail_next("cut", s3.error(500, "InternalError"), "cut")
    assert place.do("get", "b") == LARGE
    assert mock.requests[-1].headers["range"] == "bytes=%d-" % (len(LARGE) * 3 // 4)
    mock.fail_next("cut", (200, LARGE, {"etag": mock.objects["site one/b"].etag}))
    assert place.do("get", "b") == LARGE, "from a server that ignores Range"
    mock.fail_next("cut", (200, LARGE, {"etag": "another"}))
    assert "changed" in place.refuses("ERR_IO", "get", "b")


def lost_answers():
    mock, place = begin()
    mock.fail_next("lose")
    place.do("put", "a", content=b"1")
    mock.fail_next("lose")
    place.refuses("ERR_EXISTS", "put", "a", content=b"1")
    mock.fail_next("lose", when=completes)
    place.do("put", "b", content=LARGE)
    assert mock.objects["site one/b"].content == LARGE
    mock.fail_next(s3.error(404, "NoSuchUpload"), when=completes)
    place.refuses("ERR_IO", "put", "c", content=LARGE)


def a_conflict_ends_an_upload():
    def fault(request):
        if completes(request) and spoiled.setdefault("id", request.query["uploadId"]) == request.query["uploadId"]:
            return s3.error(409, "ConditionalRequestConflict")
        return None

    mock, place = begin()
    mock.fault, spoiled = fault, {}
    place.do("put-whole", "a", content=LARGE)
    assert spoiled and mock.objects["site one/a"].content == LARGE and not mock.uploads


def silence():
    mock, place = begin()
    mock.fault = lambda request: "stall"
    assert "no answer in time" in place.having(patience_s=0.1).refuses("ERR_UNREACHABLE", "put", "a")
    process = place.having(patience_s=36000).start("get", "stopped")
    wait_for(lambda: any(request.key.endswith("stopped") for request in mock.requests), "the request")
    process.terminate()
    assert process.communicate(timeout=PATIENCE_S)[1].startswith(b"ERR_CANCELED")
    closed = "127.0.0.1:%d" % free_ports(1)[0]
    assert closed in place.having(0.1, AWS_ENDPOINT_URL="http://" + closed).refuses("ERR_UNREACHABLE", "get", "a")


def a_stop_between_requests():
    mock, place = begin()
    for content in LARGE[:2 << 20], LARGE:
        process = place.start("put", "a")
        process.stdin.write(content)  # more than a pipe holds, so the program has set its handler
        process.terminate()
        failure = process.communicate(timeout=PATIENCE_S)[1]
        assert process.returncode == 1 and failure.startswith(b"ERR_CANCELED"), (process.returncode, failure)
        assert not mock.objects


def slow_listings():
    """Two silent attempts use up the patience of any other request."""
    mock, place = begin()
    place.do("fill", "many", "12")
    mock.fail_next("stall", "stall", when=lambda request: request.query["prefix"].endswith("00001"))
    assert place.having(patience_s=1).do("list-sparse", "many", "00001").count(b"\n") == 2
    mock.fail_next("stall", "stall")  # the second is the probe
    assert place.having(patience_s=1).do("list-sparse", "many", "00001").count(b"\n") == 2
    for fault in "stall", s3.error(504, "GatewayTimeout"):
        mock.fault = lambda request, fault=fault: fault if request.query["prefix"].endswith("many/") else None
        assert "ExpiredObjectDeleteMarker" in place.having(patience_s=0.2).refuses("ERR_UNREACHABLE", "list-sparse", "many", "")


def a_hung_server_gets_no_more_time():
    """A long wait would miss the end of the outage."""
    mock, place = begin()
    mock.fault = lambda request: "stall"
    place.having(patience_s=1).refuses("ERR_UNREACHABLE", "list-sparse", "many", "1")
    assert sum(request.query["prefix"].endswith("many/1") for request in mock.requests) == 1


def lasting_failures():
    mock, place = begin()
    assert "NoSuchBucket" in Place("s3://other", mock.settings).refuses("ERR_UNREACHABLE", "get", "a")
    assert "not this" not in place.having(AWS_SECRET_ACCESS_KEY="not this").refuses("ERR_ACCESS", "get", "a")
    elsewhere = s3.Mock()
    moved = {"x-amz-bucket-region": "eu-west-1", "location": elsewhere.settings["AWS_ENDPOINT_URL"]}
    for answer, error, words in ((s3.error(507, "Full\n"), "ERR_DISK_FULL", "site one/a"),
                                 (s3.error(403, "QuotaExceeded"), "ERR_DISK_FULL", "QuotaExceeded"),
                                 (s3.error(400, "XMinioAdminBucketQuotaExceeded"), "ERR_DISK_FULL", "Quota"),
                                 (s3.error(400, "InvalidToken"), "ERR_ACCESS", "InvalidToken"),
                                 ((404, "no such page", {}), "ERR_IO", "not an answer of S3"),
                                 ((301, "", moved), "ERR_IO", "AWS_REGION=eu-west-1"),
                                 ((400, "x" * (9 << 20), {}), "ERR_IO", "too long")):
        mock.fail_next(answer)
        assert words in place.refuses(error, "put", "a")
    assert not elsewhere.requests
    for token in {}, {"NextContinuationToken": "same"}:
        mock.fail_next(*2 * [(200, s3.xml("ListBucketResult", IsTruncated="true", **token), {})])
        place.refuses("ERR_IO", "list", "", "")
    mock.fail_next(s3.error(403, "AccessDenied"), when=lambda request: request.query.get("partNumber") == "2")
    place.refuses("ERR_ACCESS", "put", "a", content=LARGE)
    assert not mock.uploads and not mock.objects


def no_conditions():
    for status in 501, 400:  # Aliyun OSS answers with the second
        mock, place = begin()
        losses = ["lose"]

        def fault(request, status=status, losses=losses):
            if "if-none-match" in request.headers:
                return s3.error(status, "NotImplemented")
            return losses and completes(request) and losses.pop()

        mock.fault = fault
        place.do("fill", "a", "3")
        place.refuses("ERR_EXISTS", "put", "a/000001")
        assert place.do("get", "a/000001") == b"x"
    place.do("put", "b", content=LARGE)
    assert not losses and mock.objects["site one/b"].content == LARGE


def batches():
    mock, place = begin()
    names = ["a/%06d" % i for i in range(3)]
    in_part = 200, s3.xml("DeleteResult", s3.xml("Error", Key="site one/" + names[0], Code="AccessDenied")), {}
    for answer, requests in (None, 1), (s3.error(400, "InvalidArgument"), 4), (in_part, 4):
        place.do("fill", "a", "3")
        mock.requests.clear()
        mock.fail_next(answer)
        place.do("delete", *names)
        assert not mock.objects and len(mock.requests) == requests
    mock.fail_next(in_part, s3.error(403, "AccessDenied"))
    assert names[0] in place.refuses("ERR_ACCESS", "delete", *names)


def tls_and_encryption():
    authority = Cert("authority")
    mock, place = begin(Cert("s3", authority, ["localhost", "backups.localhost"]))
    assert "certificate" in place.refuses("ERR_UNREACHABLE", "put", "a")
    place = place.having(AWS_CA_BUNDLE=authority.file)
    by_number = mock.settings["AWS_ENDPOINT_URL"].replace("localhost", "127.0.0.1")
    place.having(AWS_ENDPOINT_URL=by_number).refuses("ERR_UNREACHABLE", "put", "a")
    assert not mock.requests
    place = place.having(BACKUP_S3_ADDRESSING="virtual", BACKUP_S3_ENCRYPTION="aws:kms", BACKUP_S3_KMS_KEY="alias/etcd")
    for name, content in ("small", b"1"), ("large", LARGE):
        place.do("put", name, content=content)
        assert mock.objects["site one/" + name].headers["x-amz-server-side-encryption-aws-kms-key-id"] == "alias/etcd"
    assert place.names("") == ["large", "small"]
    assert mock.requests[-1].path.startswith("/?")


def profiles():
    mock, place = begin()
    with tempfile.TemporaryDirectory(prefix="coracle-test-") as home:
        folder = Path(home, ".aws")
        folder.mkdir()
        place = Place(place.place, {"HOME": home, "AWS_PROFILE": "site", "AWS_ENDPOINT_URL": mock.settings["AWS_ENDPOINT_URL"]})
        assert "no credentials" in place.refuses("ERR_USAGE", "put", "a")
        (folder / "config").write_text("[default]\nregion=wrong\n[profile site]\nregion = eu-north-1\n")

        def give(key_id):
            (folder / "new").write_text(f"[site]\r\naws_access_key_id = {key_id}\r\naws_secret_access_key={s3.SECRET}\r\n"
                                        "aws_session_token = to/ken==\r\n")
            os.rename(folder / "new", folder / "credentials")
            mock.secrets = {key_id: s3.SECRET}
            return "drop"

        give("FIRST")
        mock.fault = lambda request: len(mock.requests) == 1 and give("SECOND")
        place.do("put", "a")
        headers = mock.requests[-1].headers
        assert "/eu-north-1/" in headers["authorization"] and headers["x-amz-security-token"] == "to/ken=="


if __name__ == "__main__":
    run_cases([contract, passing_failures, lost_answers, silence, slow_listings, lasting_failures, no_conditions, tls_and_encryption,
               batches, profiles, old_listings, a_conflict_ends_an_upload, a_hung_server_gets_no_more_time,
               a_stop_between_requests], at_once=3)
