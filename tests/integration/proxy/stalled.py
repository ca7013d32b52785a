"""A gRPC client that takes no answer until it is told to: its HTTP/2 windows are shut.
A library would read ahead by megabytes, and by how many depends on the machine's speed."""
import socket
import struct

from harness.http2 import ACK, DATA, END_HEADERS, END_STREAM, HEADERS, SETTINGS, WINDOW_UPDATE, frame, opening, settings

WIDE = 1 << 30


class Stalled:
    def __init__(self, endpoint):
        host, port = endpoint.split(":")
        self.socket = socket.create_connection((host, int(port)), 120)
        self.socket.sendall(opening(window=0) + frame(SETTINGS, ACK, 0))
        self.stream = -1

    def call(self, path, *requests):
        """The requests must be small."""
        self.stream += 2
        headers = {":method": "POST", ":scheme": "http", ":path": path, ":authority": "x",
                   "content-type": "application/grpc", "te": "trailers"}
        block = b"".join(b"\0%c%s%c%s" % (len(k), k.encode(), len(v), v.encode()) for k, v in headers.items())
        self.socket.sendall(frame(HEADERS, END_HEADERS, self.stream, block) + b"".join(
            frame(DATA, 0, self.stream, struct.pack("!BI", 0, len(r)) + r) for r in requests)
            + frame(DATA, END_STREAM, self.stream))
        return self

    def messages(self):
        """Opens the windows, and yields the messages of all calls."""
        self.socket.sendall(settings(window=WIDE) + frame(WINDOW_UPDATE, 0, 0, struct.pack("!I", WIDE)))
        incoming, pending = self.socket.makefile("rb"), {}
        while True:
            word, _, stream = struct.unpack("!IBI", incoming.read(9))
            payload = incoming.read(word >> 8)
            if word & 0xFF != DATA:
                continue
            data = pending.setdefault(stream, bytearray())
            data += payload
            while len(data) >= 5 and len(data) >= (end := 5 + struct.unpack_from("!I", data, 1)[0]):
                yield bytes(data[5:end])
                del data[:end]
