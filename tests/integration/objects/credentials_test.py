#!/usr/bin/env python3
"""Temporary credentials from a process, from STS and from a container's agent. Every endpoint is a mock on loopback."""
import json
import os
import sys
import tempfile
from pathlib import Path

from harness import s3
from harness.faults import Orders
from harness.verdict import run_cases
from harness.waiting import PATIENCE_S, wait_for

from contract import Place


class Site:
    def __init__(self, work):
        self.folder, self.mock = Path(tempfile.mkdtemp(dir=work)), s3.Mock()
        self.place = Place("s3://backups", self.mock.settings).having(
            AWS_ACCESS_KEY_ID="", AWS_SECRET_ACCESS_KEY="", AWS_CONFIG_FILE=str(self.folder / "config"))

    def use_process(self, script):
        (self.folder / "a script").write_text('cd "${0%/*}"; echo "$1" >>runs\n' + script)
        (self.folder / "config").write_text(f'[default]\ncredential_process = sh "{self.folder}/a script" $HOME\n')

    def offer(self, **fields):
        (self.folder / "answer").write_text(json.dumps({"Version": 1} | self.mock.issue() | fields))

    def runs(self):
        return (self.folder / "runs").read_text().split()

    def use_web_identity(self):
        (self.folder / "token").write_text("first+/=\n")
        self.place = self.place.having(AWS_WEB_IDENTITY_TOKEN_FILE=str(self.folder / "token"), AWS_ROLE_ARN="arn:role/a")

    def use_agent(self):
        def answer(request):
            issued = self.mock.issue()
            return 200, json.dumps({"Token": issued.pop("SessionToken")} | issued), {}

        agent = s3.Mock()
        agent.answer = answer
        (self.folder / "pod").write_text("first\n")
        self.place = self.place.having(
            AWS_CONTAINER_CREDENTIALS_FULL_URI="http://127.0.0.1:%d/v1/credentials?a=b" % agent.server.server_port,
            AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE=str(self.folder / "pod"), AWS_CONTAINER_AUTHORIZATION_TOKEN="Basic fixed")
        return agent

    def forms(self):
        return [request.form for request in self.mock.requests if request.form]


def process_runs_once(work):
    site = Site(work)
    site.use_process("cat answer")
    site.offer()
    site.place.do("fill", "a", "5")
    site.offer(Expiration=None)
    site.place.do("fill", "b", "5")
    site.place.having(**site.mock.settings | {"AWS_CONFIG_FILE": str(site.folder / "config")}).do("put", "stored keys win")
    assert site.runs() == 2 * ["$HOME"], "no shell reads the command"


def process_gets_no_password(work):
    site = Site(work)
    site.use_process('echo "$ETCDCTL_USER$ETCDCTL_PASSWORD$ETCDCTL_AUTH_JWT_TOKEN$ITS_OWN" >seen; cat answer')
    site.offer()
    site.place.having(ETCDCTL_USER="root:a", ETCDCTL_PASSWORD="b", ETCDCTL_AUTH_JWT_TOKEN="c", ITS_OWN="kept").do("put", "a")
    assert (site.folder / "seen").read_text() == "kept\n"


def usual_spellings(work):
    site = Site(work)
    site.use_process("cat answer")
    config = site.folder / "config"
    config.write_text(config.read_text().replace("credential_process", "CREDENTIAL_PROCESS"), "utf-8-sig")
    for name, expiration in ("python", "2200-01-01 00:00:00.123456+00:00"), ("date", "2200-01-01T00:00:00-0500"):
        site.offer(Expiration=expiration)
        site.place.do("put", name)


def process_fails(work):
    site = Site(work)
    site.use_process("cat answer")
    for fields, words in (({"Version": 2}, "Version"), ({"AccessKeyId": ""}, "incomplete"), ({"Expiration": "soon"}, "no time"),
                          ({"SessionToken": "a\r\nb"}, "line break"), ({"Expiration": "2001-01-01T00:00:00Z"}, "expired")):
        site.offer(**fields)
        said = site.place.refuses("ERR_ACCESS", "put", "a")
        assert "credential_process" in said and words in said and s3.SECRET not in said, said
    for script, words in ("cat answer; exit 3", "status 3"), ("yes", "too long"):
        site.use_process(script)
        assert words in site.place.refuses("ERR_ACCESS", "put", "a")
    site.use_process("sleep 3600; true")  # it shares stderr, so the test would wait if it survived
    assert "no answer in time" in site.place.having(patience_s=0.2).refuses("ERR_ACCESS", "put", "a")
    os.remove(site.folder / "runs")
    process = site.place.having(patience_s=36000).start("get", "a")
    wait_for((site.folder / "runs").exists, "the process runs")
    process.terminate()
    assert process.communicate(timeout=PATIENCE_S)[1].startswith(b"ERR_CANCELED")
    (site.folder / "config").write_text("[default]\ncredential_process = /nonexistent\n")
    assert "cannot run /nonexistent" in site.place.refuses("ERR_ACCESS", "put", "a")
    assert not site.mock.requests


def renews_before_the_end(work):
    """The program's clock passes the half of the hour, at which STS is down, and then three quarters."""
    site = Site(work)
    site.use_web_identity()
    clock = Orders(str(site.folder / "orders"), os.path.abspath(sys.argv[2]), "")
    used = []

    def fault(request):
        if request.key:
            used.append(request.headers["x-amz-security-token"])
        if request.key == "a/000001":
            clock.set(clock_ns=1900 * 10**9)
        if request.key == "a/000003":
            (site.folder / "token").write_text("second")
            clock.set(clock_ns=3000 * 10**9)
        return s3.sts_error(503, "ServiceUnavailable") if request.form and len(site.forms()) == 2 else None

    site.mock.fault = fault
    site.place.having(**clock.environment).do("fill", "a", "6")
    assert [form["WebIdentityToken"] for form in site.forms()] == ["first+/=", "first+/=", "second"]
    assert used == 4 * used[:1] + 2 * used[-1:] and used[0] != used[-1]


def renews_after_a_refusal(work):
    site = Site(work)
    site.use_web_identity()
    site.mock.fail_next(s3.sts_error(400, "IDPCommunicationError"), "drop", None, s3.error(400, "ExpiredToken"))
    site.place.do("put", "a")
    assert len(site.forms()) == 4 and site.forms()[-1]["RoleArn"] == "arn:role/a"
    site.mock.fail_next(*2 * [s3.error(403, "AccessDenied")], when=lambda request: request.key)
    assert "AccessDenied" in site.place.refuses("ERR_ACCESS", "put", "b"), "only one repeat"
    site.mock.fail_next(s3.sts_error(400, "InvalidIdentityToken"))
    site.place.do("put", "b")


def sts_fails(work):
    site, sts = Site(work), s3.Mock()
    (site.folder / "config").write_text(f"[default]\nrole_arn = a\nweb_identity_token_file = {site.folder}/token\n")
    place = site.place.having(AWS_ENDPOINT_URL_STS=sts.settings["AWS_ENDPOINT_URL"])
    assert "cannot read the token file" in place.refuses("ERR_ACCESS", "put", "a")
    (site.folder / "token").touch()
    assert "token is empty" in place.having(patience_s=0.1).refuses("ERR_ACCESS", "put", "a")
    (site.folder / "token").write_text("the proof")
    for answer, words in ((s3.sts_error(403, "AccessDenied"), "AccessDenied: said the mock"),
                          ((307, "", {"location": site.mock.settings["AWS_ENDPOINT_URL"]}), "not an answer of STS"),
                          ((200, s3.xml("AssumeRoleWithWebIdentityResponse"), {}), "incomplete"),
                          ((200, "x" * 100000, {}), "too long")):
        sts.fail_next(answer)
        said = place.refuses("ERR_ACCESS", "put", "a")
        assert words in said and "proof" not in said, said
    sts.fault = lambda request: "stall"
    assert "no answer in time" in place.having(patience_s=0.1).refuses("ERR_ACCESS", "put", "a")
    assert not site.mock.requests


def agent_renews(work):
    def fault(request):
        used.add(request.headers["x-amz-security-token"])
        if request.key == "a/000001":
            (site.folder / "pod").write_text("second")
            clock.set(clock_ns=1900 * 10**9)

    site, proxy, used = Site(work), s3.Mock(), set()
    agent, site.mock.fault = site.use_agent(), fault
    clock = Orders(str(site.folder / "orders"), os.path.abspath(sys.argv[2]), "")
    agent.fail_next((429, "", {}))
    site.place.having(http_proxy=proxy.settings["AWS_ENDPOINT_URL"], no_proxy="localhost", **clock.environment).do("fill", "a", "4")
    assert len(used) == 2 and not proxy.requests
    place = site.place.having(AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE="")
    place.do("put", "b")
    place.having(AWS_CONTAINER_AUTHORIZATION_TOKEN="").do("put", "c")
    assert [request.headers["authorization"] for request in agent.requests] == ["first", "first", "second", "Basic fixed", None]
    assert {(request.command, request.path) for request in agent.requests} == {("GET", "/v1/credentials?a=b")}


def agent_comes_last(work):
    site = Site(work)
    agent = site.use_agent()
    site.place.having(**site.mock.settings).do("put", "a")
    site.use_process("cat answer")
    site.offer()
    site.place.do("put", "b")
    (site.folder / "config").unlink()
    site.use_web_identity()
    site.place.do("put", "c")
    assert not agent.requests


def an_unknown_identity_stops_no_other(work):
    """With each of these settings, Amazon's tools sign as somebody else or refuse."""
    site = Site(work)
    site.use_agent()
    for text in ("[default]\nrole_arn = a\ncredential_source = EcsContainer", "[default]\nrole_arn = a\nsource_profile = b",
                 "[default]\nsso_session = a", "[default]\naws_access_key_id = a"):
        (site.folder / "config").write_text(text)
        site.place.do("put", text.encode().hex())
        said = site.place.having(AWS_CONTAINER_CREDENTIALS_FULL_URI="").refuses("ERR_USAGE", "put", "a")
        assert "no credentials" in said and "Nothing else is read" in said, said


def profiles_are_read_as_amazons_tools_read_them(work):
    site = Site(work)
    config = site.folder / "config"
    key = f"aws_access_key_id = {s3.KEY_ID}\naws_secret_access_key = {s3.SECRET}\n"
    for number, (text, variables) in enumerate((
            ("[default]\n" + key.replace(" =", ":"), {}),
            ("[default]\n" + key.replace(" =", "\u00a0=").replace("\n", "\u00a0\n"), {}),
            ('[profile "a b"]\n' + key, {"AWS_PROFILE": "a b"}),
            ("[profile \t a]\n" + key, {"AWS_PROFILE": "a"}),
            ("[profile a]\n" + key, {"AWS_DEFAULT_PROFILE": "a"}))):
        config.write_text(text, encoding="utf-8")
        site.place.having(**variables).do("put", str(number))
    mistyped = site.place.having(AWS_ACCESS_KEY_ID=s3.KEY_ID, AWS_SECRET_ACCESS_KEY=s3.SECRET, AWS_PROFILE="b")
    assert "the profile 'b' does not exist" in mistyped.refuses("ERR_USAGE", "put", "a")
    config.unlink()
    mistyped.do("put", "without files")


def agent_fails(work):
    site = Site(work)
    agent = site.use_agent()
    for answer, words in (((400, "no\nassociation", {}), "association"), ((403, "bad token first", {}), "403"),
                          ((307, "", {"location": site.mock.settings["AWS_ENDPOINT_URL"]}), "307"),
                          ((200, "<html>", {}), "no JSON"), ((200, "[]", {}), "incomplete")):
        agent.fail_next(answer)
        said = site.place.refuses("ERR_ACCESS", "put", "a")
        assert words in said and "first" not in said and "/v1/" not in said, said
    agent.requests.clear()
    (site.folder / "pod").write_text("two\r\nlines")
    assert "one line" in site.place.refuses("ERR_ACCESS", "put", "a")
    for url in "http://other.localhost:%d/", "127.0.0.1:%d":  # without the check, both would lead to the mock
        place = site.place.having(AWS_CONTAINER_CREDENTIALS_FULL_URI=url % agent.server.server_port)
        assert "must be an https URL" in place.refuses("ERR_USAGE", "put", "a")
    assert not agent.requests + site.mock.requests


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="coracle-test-") as scratch:
        run_cases([process_runs_once, usual_spellings, process_fails, renews_before_the_end, renews_after_a_refusal,
                   process_gets_no_password, sts_fails, agent_renews, agent_comes_last,
                   an_unknown_identity_stops_no_other, profiles_are_read_as_amazons_tools_read_them, agent_fails], scratch)
