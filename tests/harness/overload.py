"""Overloads a member."""
import contextlib
import threading
from concurrent.futures import ThreadPoolExecutor

from harness.client import Client, rpc
from harness.faults import IS_SLOW


@contextlib.contextmanager
def overloaded(member, *faults):
    """Sends more than logs with slow syncs can take. `faults` must cover the logs of a majority."""
    def flood():
        request = rpc.DeleteRangeRequest(key=bytes(1000000))  # large in the log, and nothing in the store
        with Client(member) as client:
            while not done.is_set():
                for call in [client.kv.DeleteRange.future(request, timeout=2) for _ in range(20)]:
                    call.exception()

    done = threading.Event()
    for fault in faults:
        fault.strike("fdatasync", IS_SLOW, 400, count=10**6)
    with ThreadPoolExecutor(6) as pool:
        floods = [pool.submit(flood) for _ in range(6)]
        try:
            yield
        finally:
            done.set()
            for fault in faults:
                fault.clear()
        for each in floods:
            each.result()
