#!/usr/bin/env python3
"""Forms whose fields are separated by `;`, as Apache Celix sends them and etcd 3.3 reads them."""
import json
import sys
import urllib.request

from harness.cluster import Cluster
from harness.waiting import PATIENCE_S


def main(etcd):
    with Cluster(etcd, flags=["--enable-v2"]) as cluster:
        def put(form, query=""):
            url = "http://%s/v2/keys/service?%s" % (cluster.members[0].client, query)
            with urllib.request.urlopen(urllib.request.Request(url, form.encode(), method="PUT"), timeout=PATIENCE_S) as answer:
                found = json.load(answer)
            return found["action"], found["node"]["value"], -(-found["node"].get("ttl", 0) // 1000)

        assert put("value=x;ttl=3000") == ("set", "x", 3)
        assert put("value=y;ttl=4000;prevExist=true") == ("update", "y", 4)
        assert put("ttl=5000;prevExists=true;refresh=true") == ("set", "y", 5)  # Celix misspells it
        assert put("", "value=z;prevValue=y;ttl=6000") == ("compareAndSwap", "z", 6)
        for text in "a;b", "a;", ";", "host=a;port=1", "a;ttl", "a;ttls=1", "a; ttl=1", "a;dir=/var", "a;refresh=30":
            assert put("value=" + text) == ("set", text, 0)
            assert put("value=%s;prevValue=%s;ttl=1000" % (text, text)) == ("compareAndSwap", text, 1)
        assert put("value=name=a;value=7") == ("set", "name=a;value=7", 0)
        assert put("value=b;prevValue=name=a;value=7") == ("compareAndSwap", "b", 0)
        # These requests separate their fields in another way.
        for text in "a;ttl=1", "a;ttl=", "a;prevExist=false", "a;prevIndex=1", "a;prevValue=b":
            assert put("value=%s&ttl=9000" % text) == ("set", text, 9)
            assert put("value=" + text, "prevValue=" + text) == ("compareAndSwap", text, 0)
        assert put("value=a&note=" + 70 * "b;" + "dir=true") == ("set", "a", 0)
        assert put("value=a+b") == ("set", "a b", 0)
        assert put("value=a%3Bttl=1") == ("set", "a;ttl=1", 0)


if __name__ == "__main__":
    main(*sys.argv[1:])
