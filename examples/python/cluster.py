"""Calls a cluster's JSON API, with the standard library alone."""
import base64
import http.client
import json
import random
import urllib.request
from collections.abc import Iterator
from typing import Any

FAILURES = (OSError, http.client.HTTPException, json.JSONDecodeError)


def encode(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def decode(data: str) -> str:
    return base64.b64decode(data).decode()


class Cluster:
    def __init__(self, endpoints: str) -> None:
        self.urls = endpoints.split(",")
        self.url = random.choice(self.urls)

    def stream(self, path: str, request: dict[str, Any], timeout_s: float) -> Iterator[dict[str, Any]]:
        """Yields each response. After a failure, the next call goes to another member."""
        url = self.url
        headers = {"Grpc-Metadata-Hasleader": "true"}  # a member without a leader fails the call
        try:
            post = urllib.request.Request(url + "/v3" + path, json.dumps(request).encode(), headers)
            with urllib.request.urlopen(post, timeout=timeout_s) as lines:
                for response in map(json.loads, lines):
                    if "error" in response:
                        raise ConnectionError(response["error"])
                    yield response.get("result", response)
            raise ConnectionError("the member has ended the call")
        except FAILURES:
            self.url = self.urls[(self.urls.index(url) + 1) % len(self.urls)]
            raise

    def call(self, path: str, request: dict[str, Any], timeout_s: float = 3) -> dict[str, Any]:
        return next(self.stream(path, request, timeout_s))
