"""Addresses and connections, on the hosts and on the control node."""
import contextlib
import ipaddress
import socket
import ssl
import struct
from pathlib import Path
from typing import Iterable, List, Set

from .files import read
from .host import Failure

LISTENING = "0A"  # a state in /proc/net/tcp


def resolve(source: str) -> List[str]:
    if source == "any":
        return [source]
    try:
        network = ipaddress.ip_network(source, strict=False)
        return [str(network.network_address if network.num_addresses == 1 else network)]
    except ValueError:
        try:
            return [str(found[4][0]) for found in socket.getaddrinfo(source, None)]
        except (OSError, UnicodeError) as error:
            raise Failure(f"{source} is no address, network or known host name") from error


def covers(networks: Iterable[str], address: str) -> bool:
    return any(each == "any" or ipaddress.ip_address(address) in ipaddress.ip_network(each) for each in networks)


def is_local(address: str) -> bool:
    try:
        with socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET) as probe:
            probe.bind((address, 0))
    except OSError:
        return False
    return True


def clients_of(port: int) -> Set[str]:
    """The other hosts that are connected to this port, or whose closed connection the kernel still lists."""
    found = set()
    for table in ("tcp", "tcp6"):
        for line in read(Path("/proc/net", table)).splitlines()[1:]:
            local, remote, state = line.split()[1:4]
            if int(local[-4:], 16) == port and state != LISTENING:
                words = (int(remote[at:at + 8], 16) for at in range(0, remote.index(":"), 8))
                address = ipaddress.ip_address(b"".join(struct.pack("=I", word) for word in words))
                found.add(str(getattr(address, "ipv4_mapped", None) or address))
    return {address for address in found if not is_local(address)}


def members_among(addresses: Iterable[str], authority: str) -> List[str]:
    """The addresses whose client port shows a certificate of this CA. It needs neither a key nor our programs."""
    found = []
    for address in addresses:
        with contextlib.suppress(OSError, ValueError), socket.create_connection((address, 2379), 3) as connection:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.load_verify_locations(cadata=authority)
            context.wrap_socket(connection, server_hostname=address).close()
            found.append(address)
    return found
