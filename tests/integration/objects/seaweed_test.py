#!/usr/bin/env python3
"""Objects in a real S3 server that checks signatures."""
from harness import s3
from harness.pki import Cert

from contract import LARGE, Place, check_objects, check_one_winner, check_pages


def main():
    authority = Cert("authority")
    server = s3.Seaweed(Cert("s3", authority, ["localhost", "backups.localhost"]))
    plain = Place("s3://backups/by path", server.settings)
    check_objects(plain)
    check_pages(plain, 1100)
    check_one_winner(plain)
    assert "SignatureDoesNotMatch" in plain.having(AWS_SECRET_ACCESS_KEY="wrong").refuses("ERR_ACCESS", "get", "empty")
    Place("s3://missing", server.settings).refuses("ERR_UNREACHABLE", "get", "a")
    secure = Place("s3://backups/by host", server.settings).having(
        AWS_ENDPOINT_URL=server.secure_endpoint, AWS_CA_BUNDLE=authority.file, BACKUP_S3_ADDRESSING="virtual",
        BACKUP_S3_ENCRYPTION="AES256")
    check_objects(secure)
    assert Place("s3://backups", secure.settings).names("") == ["by host/", "by path/"]
    plain.do("put", "five parts", content=4 * LARGE)
    assert plain.do("get", "five parts") == 4 * LARGE


if __name__ == "__main__":
    main()
