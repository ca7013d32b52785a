// The rows of etcdctl. Both sides' tools call one member of ours, and only the tools are measured.

package main

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os/exec"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

var forms = []string{"simple", "json", "fields", "protobuf"}

// A shape is the number and the size of the values in about 200 MB.
type shape struct{ keys, size int }

var smallValues, largeValues = shape{600000, 256}, shape{2000, 100000}

func nothing(*side) {}

func onOurs(f func(*side)) func(*side) {
	return func(s *side) {
		if s == s.ours {
			f(s)
		}
	}
}

// source starts the member that the tools call.
func (g *rig) source(fill func(*side)) {
	g.step(onOurs(func(s *side) { s.plain(1); s.forget(s.all[0]); fill(s) }))
}

func (s *side) ctl(args ...string) *exec.Cmd {
	return s.command("etcdctl", append([]string{"--endpoints", s.ours.addr, "--command-timeout=100s"}, args...)...)
}

func (s *side) snapshot() string { return s.ours.path("snapshot.db") }
func (s *side) saveSnapshot()    { s.finish(s.ctl("snapshot", "save", s.snapshot())) }

// floor is a row of an operation that etcd lacks. It counts the tool and the member that the tool calls.
func (g *rig) floor(name string, prepare, op func(*side)) {
	g.run(name, row{floor: true, prepare: onOurs(func(s *side) { s.forget(s.all[0]); s.measure(s.all[0]); prepare(s) }),
		after: onOurs(func(s *side) { s.forget(s.all[0]) }),
		op: func(s *side) int {
			if s != s.ours {
				return s.readOnce(s.snapshot())
			}
			op(s)
			return 0
		}})
}

func shortCommands(g *rig) {
	g.source(nothing)
	add := func(name, line string, input []byte) {
		g.row(name, func(s *side) int {
			c := s.ctl(strings.Fields(line)...)
			c.Stdin = bytes.NewReader(input)
			return s.finish(c)
		})
	}
	var compares, puts []byte
	for i := range 100 {
		compares, puts = fmt.Appendf(compares, "mod(\"k%d\") = \"0\"\n", i), fmt.Appendf(puts, "put p%d %s\n", i, value(i, 5000))
	}
	for _, form := range forms {
		for _, line := range []string{"put k v", "get k", "del none"} {
			add(line+" -w "+form, line+" -w "+form, nil)
		}
		add("txn of 100 x 5 KB -w "+form, "txn -w "+form, fmt.Appendf(nil, "%s\n%s\n\n", compares, puts))
	}
	add("put 1 MB", "put large", value(0, 1000000))
	for _, line := range []string{"endpoint status -w table", "endpoint health", "member list", "lock l true"} {
		add(line, line, nil)
	}
}

// Beside the tool of etcd 3.3.
func v2Commands(g *rig) {
	g.step(onOurs(func(s *side) { s.startV2(); s.forget(s.all[0]) }))
	g.step(func(s *side) { s.env = []string{"ETCDCTL_API=2"} })
	for _, line := range []string{"get one", "set one value", "get large", "-o json get large", "ls --recursive tree",
		"ls --recursive --sort -p tree", "member list", "cluster-health"} {
		g.row(line, func(s *side) int {
			return s.tool("etcdctl-v2", append([]string{"--endpoints", "http://" + s.ours.addr}, strings.Fields(line)...)...)
		})
	}
}

// The name's length is a multiple of three, so that its base64 has no padding.
const lastKey = "/b/zzzzzz"

// watchAll reads a watch's output up to lastKey.
func (s *side) watchAll(form string) int {
	c := s.ctl("watch", "/b/", "--prefix", "--rev=1", "-w", form)
	out, mark := must(c.StdoutPipe()), []byte(lastKey)
	if form == "json" {
		mark = base64.StdEncoding.AppendEncode(nil, mark)
	}
	return s.until(c, func() {
		buffer, kept := make([]byte, 1<<16), 0
		for {
			n, err := out.Read(buffer[kept:])
			if err != nil {
				panic(failure(c, err))
			}
			if n += kept; bytes.Contains(buffer[:n], mark) {
				return
			}
			kept = copy(buffer, buffer[max(0, n-len(mark)):n])
		}
	})
}

func (s *side) mirror() int {
	to := fmt.Sprint("/mirror", s.ours.next("mirror"), "/")
	count := func(prefix string) int64 {
		return must(pb.NewKVClient(s.ours.cli.ActiveConnection()).Range(ctx, under(prefix, &rr{CountOnly: true}))).Count
	}
	c, all := s.ctl("make-mirror", "--prefix", "/m/", "--dest-prefix", to, s.ours.addr), count("/m/")
	return s.until(c, func() { await(c, "mirrored", func() bool { return count(to) == all }) })
}

func output(of shape) func(*rig) {
	return func(g *rig) {
		g.source(func(s *side) {
			s.fill("/b/", of.keys/4, of.size, 0)
			s.call("KV/Put", &pb.PutRequest{Key: []byte(lastKey)})
			s.num["whole"] = s.rev()
			s.saveSnapshot()
			s.fill("/m/", of.keys/100, of.size, 0)
		})
		for _, form := range append(forms, "simple --hex", "json --hex", "simple --keys-only", "simple --print-value-only") {
			g.once("get 50 MB -w "+form, nothing, func(s *side) int { return s.finish(s.ctl(strings.Fields("get /b/ --prefix -w " + form)...)) })
		}
		for _, form := range forms {
			g.once("watch 50 MB -w "+form, nothing, func(s *side) int { return s.watchAll(form) })
		}
		g.once("make-mirror 2 MB", nothing, (*side).mirror)
		for _, form := range forms {
			g.once("del 5 MB --prev-kv -w "+form, func(s *side) { s.ours.fill(s.dir+"/", of.keys/40, of.size, 0) },
				func(s *side) int { return s.finish(s.ctl("del", s.dir+"/", "--prefix", "--prev-kv", "-w", form)) })
		}
		recoveries(g, of)
	}
}

// recoveries needs the store and the snapshot of output.
func recoveries(g *rig, of shape) {
	run := func(s *side, command string, args ...string) {
		s.finish(s.ctl(append([]string{command, "/b/", "--prefix"}, args...)...))
	}
	revert := func(s *side, source string) {
		var text bytes.Buffer
		var preview struct{ Seen int64 }
		c := s.ctl("revert", "/b/", "--prefix", source, "-w", "json")
		c.Stdout = &text
		s.finish(c)
		check(json.Unmarshal(text.Bytes(), &preview))
		run(s, "revert", source, fmt.Sprint("--seen=", preview.Seen), "--apply")
	}
	lose := func(s *side) { s.call("KV/DeleteRange", wipe("/b/", false)) }
	spoil := func(s *side) { s.fill("/b/", of.keys/8, of.size/2, 0) }
	g.floor("revert half of 50 MB, with its preview", spoil, func(s *side) { revert(s, fmt.Sprint("--rev=", s.num["whole"])) })
	g.floor("revert half of 50 MB --from, with its preview", spoil, func(s *side) { revert(s, "--from="+s.snapshot()) })
	g.floor("undelete 50 MB, a preview", lose, func(s *side) { run(s, "undelete") })
	g.floor("undelete 50 MB", lose, func(s *side) { run(s, "undelete", "--apply") })
	g.floor("undelete 50 MB --from", lose, func(s *side) { run(s, "undelete", "--from", s.snapshot(), "--apply") })
}
