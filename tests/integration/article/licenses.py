"""What each artefact with static programs owes to the authors of their libraries."""
import re

LIBRARIES = {"glibc": "GNU Lesser", "openssl": "Apache", "nghttp2": "Permission is hereby granted",
             "libuv1": "Permission is hereby granted", "protobuf-c": "Redistribution",
             "libyaml": "Permission is hereby granted", "c-ares": "Permission", "libdeflate": "Permission is hereby",
             "libxcrypt": "Lesser", "llhttp": "Permission is hereby granted", "curl": "Daniel Stenberg",
             "expat": "Permission is hereby granted", "libzstd": "Redistribution", "libsodium": "Frank Denis",
             "wslay": "Tatsuhiro Tsujikawa", "utf8proc": "Permission is hereby granted"}


def check_licenses(folder):
    versions = dict(line.split() for line in (folder / "VERSIONS").read_text().splitlines())
    for library, words in LIBRARIES.items():
        assert re.match(r"(\d+:)?\d+\.\d+", versions[library]), versions
        assert words in " ".join((folder / (library + ".txt")).read_text().split()), library
    assert "Version 2.1, February 1999" in (folder / "common-licenses/LGPL-2.1").read_text()
