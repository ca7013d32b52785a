"""A gRPC client that reads only when it is told to."""
import socket
import struct

DATA, HEADERS, RST_STREAM, SETTINGS, PING, GOAWAY, WINDOW_UPDATE = 0, 1, 3, 4, 6, 7, 8
END_STREAM, END_HEADERS, ACK = 1, 4, 1


def literal(name, value):
    """A header field without indexing (RFC 7541, section 6.2.2); both below 127 bytes."""
    return b"\0" + bytes([len(name)]) + name + bytes([len(value)]) + value


class RawConnection:
    """A client that reads only when it is told to."""

    def __init__(self, member, window=None, receive_buffer=None):
        host, port = member.client.split(":")
        self.socket = socket.socket()
        if receive_buffer:
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, receive_buffer)
        self.socket.connect((host, int(port)))
        self.authority = member.client.encode()
        self.next_stream = 1
        self.buffer = b""
        settings = b"" if window is None else struct.pack(">HI", 4, window)
        self.socket.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + self.frame(SETTINGS, 0, 0, settings))

    @staticmethod
    def frame(kind, flags, stream, payload=b""):
        return struct.pack(">I", len(payload))[1:] + bytes([kind, flags]) + \
            struct.pack(">I", stream) + payload

    def call_bytes(self, path, message):
        stream = self.next_stream
        self.next_stream += 2
        head = b"".join(literal(n, v) for n, v in (
            (b":method", b"POST"), (b":scheme", b"http"), (b":path", path),
            (b":authority", self.authority), (b"content-type", b"application/grpc"),
            (b"te", b"trailers")))
        body = message.SerializeToString()
        body = b"\0" + struct.pack(">I", len(body)) + body
        return self.frame(HEADERS, END_HEADERS, stream, head) + \
            self.frame(DATA, END_STREAM, stream, body)

    def call(self, path, message):
        self.socket.sendall(self.call_bytes(path, message))

    def send(self, data):
        self.socket.sendall(data)

    def read_frame(self, timeout=10.0):
        """(kind, flags, stream, payload); None at the end."""
        self.socket.settimeout(timeout)
        while True:
            if len(self.buffer) >= 9:
                length = int.from_bytes(self.buffer[:3], "big")
                if len(self.buffer) >= 9 + length:
                    kind, flags = self.buffer[3], self.buffer[4]
                    stream = int.from_bytes(self.buffer[5:9], "big") & 0x7fffffff
                    payload = self.buffer[9:9 + length]
                    self.buffer = self.buffer[9 + length:]
                    return kind, flags, stream, payload
            more = self.socket.recv(1 << 18)
            if not more:
                return None
            self.buffer += more

    def close(self):
        self.socket.close()
