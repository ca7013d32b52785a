"""Certificates of every kind, good and bad, made without the code under test."""
import atexit
import datetime
import ipaddress
import itertools
import os
import shutil
import ssl
import tempfile

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, ed25519
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

FOLDER = tempfile.mkdtemp(prefix="coracle-pki-")
atexit.register(shutil.rmtree, FOLDER, ignore_errors=True)
SERVER = x509.ExtendedKeyUsageOID.SERVER_AUTH
CLIENT = x509.ExtendedKeyUsageOID.CLIENT_AUTH
ANY = x509.ExtendedKeyUsageOID.ANY_EXTENDED_KEY_USAGE
numbers = itertools.count(1)


def write(path, content):
    """Overwrites the file in place, as cp does, so that a reader may see it half written."""
    with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "wb") as f:
        f.write(content)
    return path


def file_of(content):
    return write(os.path.join(FOLDER, str(next(numbers))), content)


def day(offset):
    return datetime.datetime.now(datetime.UTC).replace(microsecond=0, tzinfo=None) + datetime.timedelta(days=offset)


def host_entry(host):
    if not isinstance(host, str):
        return host
    try:
        return x509.IPAddress(ipaddress.ip_address(host))
    except ValueError:
        return x509.DNSName(host)


class Cert:
    """Without an issuer it is a root. No certificate names its issuer's key, like those of `openssl x509 -req`."""

    def __init__(self, name, issuer=None, hosts=(), days=(-1, 400), usage=None, ca=False, key=None, more=None,
                 serial=None):
        self.key = key or ec.generate_private_key(ec.SECP256R1())
        self.subject = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, name) if name is not None
                                  else x509.NameAttribute(x509.NameOID.ORGANIZATION_NAME, "nameless")])
        self.serial = serial or x509.random_serial_number()
        signer, end = issuer or self, day(days[1])
        self.end = end.isoformat() + "Z"
        builder = x509.CertificateBuilder(signer.subject, self.subject, self.key.public_key(), self.serial,
                                          day(days[0]), end)
        builder = builder.add_extension(x509.BasicConstraints(ca or not issuer, None), True)
        for extension in (hosts and x509.SubjectAlternativeName(map(host_entry, hosts)),
                          usage and x509.ExtendedKeyUsage(usage), more):
            if extension:
                builder = builder.add_extension(extension, False)
        self.pem = builder.sign(signer.key, hashes.SHA256()).public_bytes(Encoding.PEM)
        self.chain = self.pem + issuer.chain if issuer else b""
        modern = isinstance(self.key, ed25519.Ed25519PrivateKey)
        self.key_pem = self.key.private_bytes(
            Encoding.PEM, PrivateFormat.PKCS8 if modern else PrivateFormat.TraditionalOpenSSL, NoEncryption())
        self.file, self.key_file = file_of(self.chain or self.pem), file_of(self.key_pem)

    def client_context(self):
        """Trusts this authority. Python's default context would insist that certificates name their issuer's key."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(cadata=self.pem.decode())
        return context

    def crl(self, *revoked, encoding=Encoding.DER):
        builder = x509.CertificateRevocationListBuilder(self.subject, day(-1), day(1))
        for cert in revoked:
            builder = builder.add_revoked_certificate(x509.RevokedCertificateBuilder(cert.serial, day(-1)).build())
        return builder.sign(self.key, hashes.SHA256()).public_bytes(encoding)
