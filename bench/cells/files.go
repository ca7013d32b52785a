// The rows of snapshots, data directories and backups, with stores of about 200 MB.

package main

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

func (g *rig) storeOf(of shape) {
	g.source(func(s *side) { s.fill("/a/", of.keys, of.size, 0); s.saveSnapshot() })
}

func (s *side) copy(from, to string) {
	s.remove(to)
	s.finish(exec.Command("cp", "-r", from, to))
}

func (s *side) member(name string) *member {
	if s.obj[name] == nil {
		s.obj[name] = newMember(name)
	}
	return s.obj[name].(*member)
}

func (s *side) restore(program string, m *member, flags ...string) int {
	return s.finish(exec.Command(program, append(append([]string{"snapshot", "restore", s.snapshot()}, m.identity()...), flags...)...))
}

// restored is a stopped member with the snapshot's data.
func (s *side) restored() *member {
	m := s.member("restored")
	if s.halt(m); !s.has(m.name) {
		s.restore(s.programs["etcdutl"], m)
	}
	return m
}

// running is that member, started.
func (s *side) running() *member {
	m := s.member("restored")
	if m.process == nil {
		s.start(s.restored())
	}
	return m
}

// restoreAsEtcd gives the side a data directory that etcd's tool has made.
func (s *side) restoreAsEtcd() {
	s.halt(s.member("etcds"))
	s.remove("etcds")
	s.restore(s.theirs.programs["etcdutl"], s.member("etcds"))
}

// survivorFlags are those of a member whose only peer is lost.
func (s *side) survivorFlags(own func(*member) []string) []string {
	m := s.member("survivor")
	return append(own(m), "--initial-cluster", fmt.Sprintf("survivor=%s,lost=%s", m.peer, s.member("lost").peer))
}

func (s *side) restoreSurvivor() {
	s.remove("survivor")
	s.tool("etcdutl", append([]string{"snapshot", "restore", s.snapshot()}, s.survivorFlags((*member).identity)...)...)
}

func files(of shape) func(*rig) {
	return func(g *rig) {
		g.storeOf(of)
		copied := func(s *side) { s.copy(s.snapshot(), "copy.db") } // etcd's hashkv opens the file for writing
		anew := func(s *side) { s.halt(s.member("restored")); s.remove("restored") }
		g.once("etcdctl snapshot save", func(s *side) { s.remove("copy.db") }, func(s *side) int { return s.finish(s.ctl("snapshot", "save", "copy.db")) })
		g.once("etcdutl snapshot status", nothing, func(s *side) int { return s.tool("etcdutl", "snapshot", "status", s.snapshot()) })
		g.once("etcdutl hashkv", copied, func(s *side) int { return s.tool("etcdutl", "hashkv", "copy.db") })
		g.once("etcdutl defrag of etcd's directory", (*side).restoreAsEtcd, func(s *side) int { return s.tool("etcdutl", "defrag", "--data-dir", "etcds") })
		g.once("etcdutl migrate of etcd's directory", (*side).restoreAsEtcd, func(s *side) int {
			return s.tool("etcdutl", "migrate", "--data-dir", "etcds", "--target-version", "3.6", "--force")
		})
		g.floor("import from etcd", (*side).restoreAsEtcd, func(s *side) { s.start(s.member("etcds")); s.halt(s.member("etcds")) })
		g.floor("etcdutl export", func(s *side) { s.copy(s.restored().name, "etcds") }, func(s *side) { s.tool("etcdutl", "export", "--data-dir", "etcds") })
		g.once("etcdutl snapshot restore, both for etcd", func(s *side) { s.remove("etcds") }, func(s *side) int {
			if s == s.ours {
				return s.restore(s.programs["etcdutl"], s.member("etcds"), "--for-etcd")
			}
			return s.restore(s.programs["etcdutl"], s.member("etcds"))
		})
		g.once("etcdutl snapshot restore", anew, func(s *side) int { s.restored(); return 0 })
		g.once("a restore with its first start", anew, func(s *side) int { s.running(); return 0 })
		g.step(func(s *side) { s.halt(s.member("restored")) })
		g.floor("etcd force", (*side).restoreSurvivor, func(s *side) {
			s.tool("etcd", append([]string{"force", "--without=lost", "--"}, s.survivorFlags((*member).flags)...)...)
		})
		g.step(func(s *side) { s.remove("etcds"); s.remove("survivor"); s.remove("copy.db") })
		lives(g, of)
	}
}

// lives measures the servers of both sides.
func lives(g *rig, of shape) {
	if of == smallValues {
		stop := func(s *side) { s.halt(s.member("new")); s.remove("new") }
		g.run("first start of an empty member", row{prepare: stop, op: func(s *side) int { return s.start(s.member("new")) }, after: stop})
	}
	start := func(s *side) int { s.running(); return 0 }
	g.once("start after a restore", func(s *side) {
		if s.member("restored").process != nil {
			s.halt(s.member("restored"))
			s.remove("restored")
		}
		s.restored()
	}, start)
	g.once("the server during snapshot save", func(s *side) { s.running() }, func(s *side) int {
		c := exec.Command(s.ours.programs["etcdctl"], "--endpoints", s.running().client, "snapshot", "save", "copy.db")
		if err := s.wait(s.launch(c)); err != nil {
			panic(failure(c, err))
		}
		return 0
	})
	g.once("restart", func(s *side) { s.running(); s.restored() }, start)
	catchUp(g, "the leader")
	catchUp(g, "the member")
	catchUp(g, "both")
	g.once("stop", func(s *side) { s.running() }, func(s *side) int { s.restored(); return 0 })
}

func catchUp(g *rig, who string) {
	dismiss := func(s *side) {
		if learner := s.member("learner"); learner.process != nil {
			s.halt(learner)
			s.remove(learner.name)
			must(s.obj["leader"].(*clientv3.Client).MemberRemove(ctx, uint64(s.num["learner"])))
			s.forget(s.running().process)
			s.measure(s.running().process)
		}
	}
	g.run("a new member's catch-up: "+who, row{after: dismiss, prepare: func(s *side) {
		dismiss(s)
		cli := s.dial(clientv3.Config{Endpoints: []string{s.running().client}})
		must(cli.Put(ctx, "/one", "value"))
		s.obj["leader"], s.num["learner"] = cli, int64(must(cli.MemberAddAsLearner(ctx, []string{s.member("learner").peer})).Member.ID)
		if s.settle(); who == "the member" {
			s.forget(s.running().process)
		}
	}, op: func(s *side) int {
		leader, learner := s.running(), s.member("learner")
		s.start(learner, "--initial-cluster", fmt.Sprintf("%s=%s,learner=%s", leader.name, leader.peer, learner.peer), "--initial-cluster-state=existing")
		if who == "the leader" {
			s.forget(learner.process)
		}
		return 0
	}})
}

// archive follows the member through a base and 20 MB of changes.
func (s *side) archive(of shape) {
	c := s.command("etcd-backup", "follow", "archive", "--endpoints", s.addr, "--temp-dir", ".", "--drill-interval", "0")
	caughtUp := func() {
		last := s.rev()
		await(c, "caught up", func() bool {
			time.Sleep(100 * time.Millisecond)
			var spans []struct {
				State string
				Last  int64 `json:"last_revision"`
			}
			listed, _ := s.command("etcd-backup", "list", s.path("archive"), "-w", "json").Output()
			return json.Unmarshal(listed, &spans) == nil && len(spans) == 1 && spans[0].State == "restorable" && spans[0].Last == last
		})
	}
	s.remove("archive")
	check(os.Mkdir(s.path("archive"), 0o700))
	defer s.stop(s.measure(s.launch(c)))
	caughtUp()
	s.fill("/m/", of.keys/10, of.size, 0)
	caughtUp()
}

func backups(of shape) func(*rig) {
	return func(g *rig) {
		g.storeOf(of)
		g.floor("etcdctl du", nothing, func(s *side) { s.finish(s.ctl("du")) })
		g.floor("etcdctl doctor", nothing, func(s *side) { s.wait(s.measure(s.launch(s.ctl("doctor")))) }) // findings make it fail
		g.floor("etcdctl recover", nothing, func(s *side) { s.finish(s.ctl("recover")) })
		g.floor("etcd doctor", nothing, func(s *side) {
			s.wait(s.measure(s.spawn(append([]string{"doctor"}, s.all[0].Args[1:]...)...)))
		})
		g.floor("etcd-backup nightly", func(s *side) {
			s.remove("nightly")
			check(os.Mkdir(s.path("nightly"), 0o700))
			s.env = []string{"BACKUP_DIR=" + s.path("nightly")}
		}, func(s *side) { s.tool("etcd-backup", "nightly", "--endpoints", s.addr) })
		g.floor("etcd-backup follow, a base and 20 MB", func(s *side) { s.forget(s.all[0]) }, func(s *side) { s.archive(of) })
		g.step(onOurs(func(s *side) {
			if s.remove("nightly"); !s.has("archive") {
				s.archive(of)
			}
		}))
		for _, line := range []string{"compare archive", "verify archive --temp-dir .", "history archive /m/ --prefix", "snapshot archive copy.db", "drill archive --temp-dir ."} {
			args := strings.Fields(line)
			g.floor("etcd-backup "+args[0], func(s *side) { s.remove("copy.db") }, func(s *side) { s.tool("etcd-backup", append(args, "--endpoints", s.addr)...) })
		}
	}
}
