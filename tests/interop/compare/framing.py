"""Calls that yield their answers as they are cut on the wire. Headers are lists of pairs, and each DATA frame, chunk
or WebSocket frame is bytes."""
import ssl

import hpack
import websocket

from harness import http2 as hb
from harness.waiting import PATIENCE_S

WINDOW = 1 << 30


def connect(member, is_secure):
    if not is_secure:
        return hb.connect(member.client)
    context = ssl.create_default_context(cafile=member.tls + "/ca.crt")
    context.load_cert_chain(member.tls + "/root.crt", member.tls + "/root.key")
    context.set_alpn_protocols(["h2"])
    return context.wrap_socket(hb.connect(member.secure_client), server_hostname="127.0.0.1")


def http2(member, path, content_type, body, is_secure, headers=()):
    head = hb.header_block([(":method", "POST"), (":scheme", "https" if is_secure else "http"), (":path", path),
                            (":authority", "127.0.0.1"), ("content-type", content_type), ("te", "trailers"), *headers])
    # Clients keep these streams open.
    stays_open = body and path.endswith(("/Watch", "/LeaseKeepAlive")) and "etcdserverpb" in path
    with connect(member, is_secure) as connection:
        connection.sendall(hb.opening(window=WINDOW) + hb.frame(hb.WINDOW_UPDATE, 0, 0, WINDOW.to_bytes(4)) +
                           hb.frame(hb.HEADERS, hb.END_HEADERS, 1, head) +
                           hb.frame(hb.DATA, 0 if stays_open else hb.END_STREAM, 1, body))
        decoder = hpack.Decoder()
        for kind, flags, stream, payload in iter(hb.Frames(connection).next, None):
            if stream == 1 and kind != hb.WINDOW_UPDATE:
                assert kind in (hb.HEADERS, hb.DATA) and not flags & ~(hb.END_HEADERS | hb.END_STREAM), (kind, flags)
                yield decoder.decode(payload) if kind == hb.HEADERS else payload
                if flags & hb.END_STREAM:
                    return


def grpc(member, path, messages, is_secure=False, headers=()):
    return http2(member, path, "application/grpc", b"".join(map(hb.grpc_message, messages)), is_secure, headers)


def json_http2(member, path, body):
    return http2(member, path, "application/json", body, is_secure=True)


def json_http1(member, path, body):
    with hb.connect(member.client) as connection, connection.makefile("rb") as answer:
        connection.sendall(hb.http1("POST", path, body=body))
        head = [(":status", answer.readline().decode().strip())]
        head += [tuple(line.decode().strip().split(": ", 1)) for line in iter(answer.readline, b"\r\n")]
        yield head
        if "Content-Length" in dict(head):
            yield answer.read(int(dict(head)["Content-Length"]))
            return
        while size := int(answer.readline(), 16):
            yield answer.read(size + 2)[:-2]
        assert answer.readline() == b"\r\n", "trailers"


def json_websocket(member, path, body):
    connection = websocket.create_connection("ws://" + member.client + path, PATIENCE_S, skip_utf8_validation=True)
    try:
        connection.send(body)
        while True:
            frame = connection.recv_frame()
            assert frame.fin and frame.opcode == websocket.ABNF.OPCODE_TEXT
            yield frame.data
    finally:
        connection.shutdown()
