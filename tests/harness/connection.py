"""A gRPC client that reads only when it is told to."""
import socket
import struct

from harness import http2
from harness.waiting import PATIENCE_S


class RawConnection:
    def __init__(self, member, window=None, receive_buffer=None):
        host, port = member.client.split(":")
        self.socket = socket.socket()
        if receive_buffer:
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, receive_buffer)
        self.socket.connect((host, int(port)))
        self.frames = http2.Frames(self.socket)
        self.next_stream = 1
        self.send(http2.opening() if window is None else http2.opening(window=window))

    def open_window(self):
        """The connection's. Each stream still has its own."""
        self.send(http2.frame(http2.WINDOW_UPDATE, 0, 0, struct.pack(">I", 0x7fff0000)))

    def call_bytes(self, path, message):
        self.next_stream += 2
        return http2.grpc_call(path, message.SerializeToString(), self.next_stream - 2)

    def call(self, path, message):
        self.send(self.call_bytes(path, message))

    def send(self, data):
        self.socket.sendall(data)

    def read_frame(self, timeout=PATIENCE_S):
        """(kind, flags, stream, payload); None at the end."""
        self.socket.settimeout(timeout)
        return self.frames.next()

    def close(self):
        self.socket.close()
