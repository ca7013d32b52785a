"""Contenders for a lock or an election, one for each interface.

Each starts to contend when it is made, through one member. has_won() and has_failed() do not block. After a win,
believes() says whether its user would go on as the holder. Those that can ask a member do so; those whose
`is_prompt` is false may need a moment to notice a loss."""
import concurrent.futures
import os
import signal
import subprocess
import threading

from harness import foreign
from harness.client import Client, attempt, rpc
from harness.contend import Contend
from harness.programs import Live
from harness.waiting import PATIENCE_S
from integration.clients.library import OK, Library


def in_background(work, *args):
    future = concurrent.futures.Future()
    threading.Thread(target=lambda: future.set_result(work(*args)), daemon=True).start()
    return future


class Service:
    """The lock or election service."""
    is_prompt, process = True, None

    def __init__(self, method, member, name, ttl):
        self.client, self.contend, self.name = Client(member), Contend(member.client), name
        self.lease = self.client.grant(ttl)
        self.ended = threading.Event()
        threading.Thread(target=self.renew, daemon=True).start()
        self.call = self.contend.begin(method, 5 * PATIENCE_S, name=name.encode(), lease=self.lease)

    def renew(self):
        while not self.ended.wait(0.3):  # the pace of renewals
            renewal = iter([rpc.LeaseKeepAliveRequest(ID=self.lease)])
            attempt(lambda renewal=renewal: next(self.client.lease.LeaseKeepAlive(renewal, timeout=PATIENCE_S), None))

    def has_won(self):
        return self.call.done() and not self.has_failed()

    def has_failed(self):
        return self.call.done() and self.call.exception() is not None

    def believes(self):
        exists = rpc.Compare(key=b"%s/%x" % (self.name.encode(), self.lease), target=rpc.Compare.CREATE,
                             result=rpc.Compare.GREATER, create_revision=0)
        answer, _ = attempt(self.client.txn, compare=[exists], timeout=2)
        return bool(answer and answer.succeeded)

    def end(self):
        self.ended.set()
        self.call.cancel()


class Program:
    def has_failed(self):
        return self.process.poll() is not None

    def end(self):
        self.process.kill()
        self.process.wait()


class GoRecipe(Program):
    is_prompt = True

    def __init__(self, recipe, member, name, ttl):
        self.process = subprocess.Popen([foreign.program("go-holder"), member.client, recipe, name, str(ttl)],
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.first_line = in_background(self.process.stdout.readline)

    def has_won(self):
        return self.first_line.done() and self.first_line.result() == "won\n"

    def believes(self):
        print(file=self.process.stdin, flush=True)
        return self.process.stdout.readline() == "true\n"


class Etcdctl(Program):
    """`lock` with a command believes for as long as that runs, because it waits for the command."""
    is_prompt = False

    def __init__(self, etcdctl, form, member, name, ttl):
        words = {"command": ["lock", name, "--ttl=%d" % ttl, "--", "sh", "-c", "echo won; exec sleep 600"],
                 "lock": ["lock", name, "--ttl=%d" % ttl], "elect": ["elect", name, "candidate"]}[form]
        self.live = Live(etcdctl, member.client, words)
        self.process = self.live.process

    def has_won(self):
        return bool(self.live.text())

    def believes(self):
        assert self.process.poll() in (None, 1), self.live.end()
        return self.process.poll() is None

    def end(self):
        if self.process.poll() is None:
            with open("/proc/{0}/task/{0}/children".format(self.process.pid)) as children:
                for child in children.read().split():
                    os.kill(int(child), signal.SIGKILL)
        super().end()


class CLibrary(Program):
    is_prompt = False

    def __init__(self, shell, member, name, ttl):
        self.library = Library(shell, member.client)
        self.process = self.library.process
        self.acquired = in_background(self.acquire, name, ttl)

    def acquire(self, name, ttl):
        try:
            return self.library.call("lock", name, ttl)[0]
        except ValueError:  # it was ended while it waited
            return None

    def has_won(self):
        return self.acquired.done() and self.acquired.result() == OK

    def has_failed(self):
        return self.acquired.done() and not self.has_won()

    def believes(self):
        return self.library.call("hold", "-", 0)[0] == OK
