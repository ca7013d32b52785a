#!/usr/bin/env python3
"""For each family of signatures, etcd 3.7 accepts our tokens and we accept etcd's. The key files
come in the forms that openssl writes.

    jwt_exchange_test.py ETCD SCHEMA
"""
import os
import subprocess
import sys
import tempfile

from harness import foreign
from harness.cluster import Cluster
from harness.verdict import leave

from calls import Gateway, load_schema
from common import CHEAP_PASSWORDS

KEY_COMMANDS = [
    "genrsa -traditional -out rsa.key 2048",
    "rsa -in rsa.key -RSAPublicKey_out -out rsa.pub",
    "req -x509 -key rsa.key -subj /CN=tokens -out rsa.crt",
    "ecparam -genkey -noout -name secp521r1 -out ec.key",
    "genpkey -algorithm ed25519 -out ed.key",
    "pkey -in ed.key -pubout -out ed.pub",
]
OPTIONS = ["RS256,priv-key=rsa.key,pub-key=rsa.crt", "PS384,priv-key=rsa.key,pub-key=rsa.pub",
           "ES512,priv-key=ec.key", "HS512,priv-key=ed.key", "EdDSA,priv-key=ed.key,pub-key=ed.pub"]
USER = 'zoë <"z">'


def main():
    load_schema(sys.argv[2])
    programs = [os.path.abspath(sys.argv[1]), foreign.etcd("3.7")]
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        for command in KEY_COMMANDS:
            subprocess.run(["openssl", *command.split()], check=True, capture_output=True)
        for option in OPTIONS:
            flags = [CHEAP_PASSWORDS, "--auth-token=jwt,sign-method=" + option]
            with Cluster(programs[0], flags=flags) as ours, Cluster(programs[1], flags=flags) as theirs:
                doors = [Gateway(ours.members[0]), Gateway(theirs.members[0])]
                for door in doors:
                    door.add_user("root", "root")
                    door.add_user(USER, "root")
                    door.must("AuthEnable")
                for issuer, checker in doors, reversed(doors):
                    checker.must("Range", "Bearer " + issuer.log_in(USER), key=b"k")


if __name__ == "__main__":
    leave(main())
