"""An operator who does the least that the runbook of an alert asks for, and nothing else. Each method is named after
its alert, and first asserts that the alert has a cause. Any other alert has none."""
import calendar
import shutil

from cryptography import x509

from harness.clock import DAY_S
from harness.replacing import wait_ready

WARNING_S = 30 * DAY_S


def end_of(path):
    return calendar.timegm(x509.load_pem_x509_certificate(path.read_bytes()).not_valid_after_utc.timetuple())


class Operator:
    def __init__(self, site, applications):
        self.site, self.applications = site, applications
        self.begin_day()

    def begin_day(self):
        """Notes the causes. An alert may go on for the rest of the day on which its cause was removed."""
        self.seen = []
        self.down = {host.name for host in self.site.members if not host.alive()}
        self.ends = {path.stem: end_of(path) for path in self.site.pki.glob("*.crt")}
        ended = [name for name, end in self.ends.items() if end < self.site.clock.now()]
        assert not ended, f"certificates have expired without an alert: {ended}"

    def handle(self, alerts):
        """Returns whether any was new."""
        new = [alert for alert in alerts if alert not in self.seen]
        for alert in new:
            print(f"day {self.site.clock.leapt_s // DAY_S}:", alert, flush=True)
            assert hasattr(self, alert["alertname"]), f"an alert without a cause: {alert}"
            getattr(self, alert["alertname"])(alert)
        if any("Certificate" in alert["alertname"] for alert in new):
            self.ask_doctor()
        self.seen += new
        return bool(new)

    def host_of(self, alert):
        return next(host for host in self.site.members if alert["instance"].startswith(host.name + ":"))

    def EtcdMemberDown(self, alert):
        host = self.host_of(alert)
        assert host.name in self.down, alert
        host.environment["ETCD_AUTO_REPAIR"] = "all"
        wait_ready(host.start())

    def EtcdMemberReplaced(self, alert):
        assert self.host_of(alert).name in self.down, alert
        shutil.rmtree(self.host_of(alert).dir + "/member.damaged", ignore_errors=True)

    def EtcdRequestsSlow(self, alert):
        """The machine that runs the test is too busy, and the writers have felt it."""
        assert self.applications.slowest_s() > 0.25, alert

    EtcdDiskSlow = EtcdRequestsSlow

    def EtcdCertificateExpiring(self, alert):
        name = self.host_of(alert).name
        assert self.ends_soon(name + "-peer" if alert["side"] == "peer" else name), alert
        self.renew(name)

    def EtcdClientCertificateExpiring(self, alert):
        name = alert["subject"].split("=")[1]
        assert self.ends_soon(name), alert
        self.renew(name)

    def ask_doctor(self):
        """The last step of both runbooks, and the only use of root's certificate."""
        if "a certificate in --cert expires" in self.site.etcdctl("doctor", status=None).stdout:
            self.renew("root")

    def ends_soon(self, name):
        return self.ends[name] < self.site.clock.now() + WARNING_S

    def renew(self, name):
        site = self.site
        site.run("etcdutl", "cert", "renew", site.pki, name)
        site.distribute_certificates()
        if name == "app":
            self.applications.restart()
        elif name == "nameless":
            site.proxy.stop()
            site.proxy.start()
        elif name == "backup":
            site.archiver.stop()
            site.start_archiver()
