"""What the tests that start processes share. scripts/python puts tests/ on PYTHONPATH.

    verdict       how a test ends: skips, and faults that fail it without an assertion
    cluster       members on loopback, their logs, and how they may end
    waiting       waits for a condition or for a line of a log
    programs      other programs that run beside a test
    client        gRPC and JSON calls, the leader, equal hashes
    load          writers that remember what was acknowledged
    history       writers whose every change is compared with members and backups
    faults        disks that stall, fail or fill up
    clock         wrong clocks, and time that passes in leaps
    power         power cuts under real filesystems
    certificates  TLS for a cluster
    pki           certificates of every kind, good and bad
    hosts         hosts made of namespaces, with systemd
    foreign       etcd's own programs, clients in other languages, our older releases

The other modules serve a few topics each, and say so in their first line.

A test that imports any of them fails if a member ends in a way that the test neither caused nor declared, if a
sanitizer reports in a process that the test started, or if one of its threads raises an exception.
"""
from harness import client_threads, verdict

verdict.install()
client_threads.install()
