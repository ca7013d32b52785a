// Experiments with large stores.

package main

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"syscall"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
)

// Times the work, while a modest client reads and writes on the same connection.
func (m *member) step(what string, work func() string) (took float64, reads *tally) {
	ctx, cancel := context.WithCancel(context.Background())
	var writes tally
	var text string
	reads = new(tally)
	before, cpu, begin := m.disk.counts, m.cpu(), time.Now()
	together(writes.offer(ctx, 10, leaseUpdates(m.Client, 10)), reads.offer(ctx, 10, gets(m.Client)),
		func() { text = work(); took = since(begin); cancel() })
	say("%s: %.1f s, CPU %.2f s, %d MB of memory; %s; %v\n        beside it: writes %v; reads %v", what, took, m.cpu()-cpu,
		m.memoryMB(), text, m.disk.counts.minus(before), &writes, reads)
	return
}

func (m *member) list(how lister) func() string {
	return func() string {
		got, err := how(within(option("patience", 90)), m.connect(), podPrefix, podsEnd, 0)
		if err != nil {
			return fmt.Sprintf("GAVE UP after %d Pods: %v", got, err)
		}
		return fmt.Sprint(got, " Pods")
	}
}

func (m *member) snapshot() string {
	n, err := io.Copy(io.Discard, must(m.connect().Snapshot(context.Background())))
	goal(err == nil, "the snapshot arrives")
	return fmt.Sprint(n/1e6, " MB, error ", err)
}

// Returns the seconds from the start of all members until all serve.
func (c *cluster) restart(how syscall.Signal, between func(*disk)) float64 {
	for _, m := range c.members {
		m.stop(how)
	}
	for _, m := range c.members {
		between(m.disk)
	}
	begin := time.Now()
	for _, m := range c.members {
		m.start("existing")
	}
	for _, m := range c.members {
		m.await()
	}
	return since(begin)
}

func (c *cluster) reboot(how syscall.Signal) float64 {
	before := c.members[0].disk.counts
	took := c.restart(how, (*disk).emptyCache)
	say("start with an empty cache: %.1f s; %v", took, c.members[0].disk.counts.minus(before))
	return took
}

// Writes the Pods, and then changes random ones.
func (c *cluster) fillDirectly(keys, changes, size int) {
	begin := time.Now()
	c.restart(syscall.SIGTERM, (*disk).mountDirectly)
	m, _ := c.roles()
	fill(m.Client, keys, size, podKey)
	fill(m.Client, changes, size, func(i int) string {
		return podKey(rand.IntN(keys/100)*100 + i%100) // never twice in one transaction
	})
	say("filled in %.0f s: a store of %d MB", since(begin), m.status().DbSize/1e6)
}

// The same, and then a reboot onto disks of that speed.
func (c *cluster) populate(keys, changes, size int, s speed) {
	c.fillDirectly(keys, changes, size)
	c.setDisks(s)
	c.reboot(syscall.SIGTERM)
}

var ourSaveSeconds float64 // Coracle runs first

// A snapshot of a store that is not in the cache, and then one of a store that is.
func save() {
	keys, size := int(option("pods", 150000)), int(option("size", 10000))
	c := newCluster(1, 1+3*float64(keys*size)/1e9, false)
	defer c.end()
	c.populate(keys, keys*6/10, size, chosenSpeed(gp3))
	m := c.members[0]
	m.step("a snapshot after the reboot", m.snapshot)
	took, _ := m.step("a second one", m.snapshot)
	if who == "coracle" {
		ourSaveSeconds = took
	} else if took < ourSaveSeconds {
		missed = append(missed, "a snapshot from the cache is no slower than etcd's")
	}
}

// Pods and as much history, under steady writes. 30 GB (pods=1500000) need 48 GB of disk and limit=3000.
func large() {
	keys, size := int(option("pods", 150000)), int(option("size", 10000))
	c := newCluster(int(option("members", 1)), 4.5+2.7*float64(keys*size)/1e9, false)
	defer c.end()
	c.populate(keys, keys, size, chosenSpeed(ordinary))
	m, _ := c.roles()
	filled := m.status().Header.Revision
	var all tally
	memory := 0
	underWrites := func(what string, work func() string) {
		ctx, cancel := context.WithCancel(context.Background())
		var t tally
		var text string
		before, begin, put := m.disk.counts, time.Now(), podUpdates(m.Client, keys, size)
		together(t.offer(ctx, option("offer", 12)*1e6/float64(size), put), func() { text = work(); cancel() }, func() {
			for ; ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
				memory = max(memory, m.memoryMB())
			}
		})
		say("%s: %.0f s; %s; %v; %d MB on disk\n        writes %v", what, since(begin), text,
			m.disk.counts.minus(before), m.disk.usedMB(), &t)
		all.ms, all.failed = append(all.ms, t.ms...), all.failed+t.failed
	}
	wait := func() string { time.Sleep(20 * time.Second); return "nothing else" }
	compact := func(revision int64) func() string {
		return func() string {
			begin := time.Now()
			must(m.Compact(within(200), revision, etcd.WithCompactPhysical()))
			defer time.Sleep(seconds(option("cleaning", 40)))
			return fmt.Sprintf("answered after %.1f s", since(begin))
		}
	}
	underWrites("at first", wait)
	underWrites("a list of the keys", m.list(byPages(10000, etcd.WithKeysOnly())))
	underWrites("a list of the Pods", m.list(byPages(500)))
	underWrites("a compaction of a fifth of the history", compact(filled*6/10))
	underWrites("a snapshot", m.snapshot)
	underWrites("a compaction of all history", compact(m.status().Header.Revision))
	revision := m.status().Header.Revision
	start := c.reboot(syscall.SIGKILL)
	m, _ = c.roles()
	goal(m.status().Header.Revision >= revision, "no write is lost")
	underWrites("after the crash", wait)
	say("%d writes, %d failed, p99 %.0f ms; up to %d MB of memory", len(all.ms), all.failed, all.at(99), memory)
	goal(all.failed == 0, "no write fails")
	goal(memory < 1000, "under 1 GB of memory")
	goal(start < 15, "serving 15 s after a reboot")
}

// A learner on a cloud disk joins while Pods change. Takes several minutes.
func join() {
	size, gb, mbs := int(option("size", 10000)), option("gb", 2), option("offer", 12)
	keys := int(gb*1e9) / size
	c := newCluster(1, 3+2*gb, false)
	defer c.end()
	m := c.members[0]
	fill(m.Client, keys, size, podKey)
	for m.status().RaftIndex < 11000 { // so that etcd too has dropped the start of its log
		new(tally).callers(within(1), 50, leaseUpdates(m.Client, 100))()
	}
	learner := c.add(2.5 + 3*gb)
	learner.disk.speed = chosenSpeed(ordinary)
	ctx, cancel := context.WithCancel(within(option("patience", 200)))
	go compactEvery(ctx, m.Client, 10)
	var t tally
	together(t.offer(ctx, mbs*1e6/float64(size), podUpdates(m.Client, keys, size)), func() {
		defer cancel()
		must(m.MemberAddAsLearner(within(20), []string{learner.peerURL}))
		learner.start("existing")
		begin, level, peak, memory := time.Now(), false, int64(0), 0
		for ; !level && ctx.Err() == nil; time.Sleep(500 * time.Millisecond) {
			wanted := m.status().RaftAppliedIndex
			s, err := learner.Status(within(1), learner.clientURL)
			level = err == nil && s.RaftAppliedIndex+300 > wanted
			peak, memory = max(peak, learner.disk.usedMB()), max(memory, m.memoryMB())
		}
		snapshots := learner.logged(`"receiving database snapshot"`)
		say("%.1f GB, %.1f MB/s: caught up: %v, after %.0f s and %d snapshots; the learner %v, and held up to %d MB; the leader had up to %d MB of memory",
			gb, mbs, level, since(begin), snapshots, learner.disk.counts, peak, memory)
		goal(level && snapshots <= 1 && since(begin) < 60, "a member joins with one snapshot, in under a minute")
	})
	say("writes meanwhile: %v", &t)
	goal(t.failed == 0, "no write fails")
}
