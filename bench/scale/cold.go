// Experiments with values that are not in the page cache.

package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"syscall"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
)

const podBytes = 10000

var podsEnd = etcd.GetPrefixRangeEnd(podPrefix)

// The two ways in which API servers list. Both return the number of Pods.
type lister func(ctx context.Context, client *etcd.Client, from, end string, revision int64) (int, error)

func byPages(page int64, options ...etcd.OpOption) lister {
	return func(ctx context.Context, client *etcd.Client, from, end string, revision int64) (got int, _ error) {
		for {
			r, err := client.Get(ctx, from, append(options, etcd.WithRange(end), etcd.WithLimit(page), etcd.WithRev(revision))...)
			if err != nil {
				return got, err
			}
			if got += len(r.Kvs); !r.More {
				return got, nil
			}
			if from = string(r.Kvs[len(r.Kvs)-1].Key) + "\x00"; revision == 0 {
				revision = r.Header.Revision
			}
		}
	}
}

func byStream(ctx context.Context, client *etcd.Client, from, end string, revision int64) (got int, _ error) {
	chunks, err := client.GetStream(ctx, from, etcd.WithRange(end), etcd.WithRev(revision))
	if err != nil {
		return 0, err
	}
	for r := range chunks {
		if r.Err() != nil {
			return got, r.Err()
		}
		got += len(r.Kvs)
	}
	return got, nil
}

// A stopped member with Pods, whose next start is under the cap and on the slow disk.
func cappedMember(keys, changes int, capMB float64) *member {
	c := newCluster(1, 2+3*float64(keys*podBytes)/1e9, false)
	m := c.members[0]
	c.fillDirectly(keys, changes, podBytes)
	m.stop(syscall.SIGTERM)
	m.disk.emptyCache()
	m.capMemory(capMB)
	m.disk.speed = chosenSpeed(ordinary)
	return m
}

// Times how long after a Put's answer its event arrives, for a key that nobody else watches.
func (t *tally) bystander(ctx context.Context, client *etcd.Client) func() {
	events := client.Watch(ctx, "/bystander", etcd.WithCreatedNotify())
	<-events
	return func() {
		for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
			if put, err := client.Put(ctx, "/bystander", ""); err == nil {
				t.time(func() error {
					for r := range events {
						if n := len(r.Events); n > 0 && r.Events[n-1].Kv.ModRevision >= put.Header.Revision {
							break
						}
					}
					return nil
				})
			}
		}
	}
}

// Watches the Pods with prev_kv, until `enough` says so.
func followPods(ctx context.Context, client *etcd.Client, after int64, enough func(events int, revision int64) bool) (events int, _ error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for r := range client.Watch(ctx, podPrefix, etcd.WithPrefix(), etcd.WithPrevKV(), etcd.WithRev(after+1)) {
		if r.Err() != nil {
			return events, r.Err()
		}
		for _, event := range r.Events {
			if event.PrevKv == nil {
				return events, errors.New("an event lacks its previous value")
			}
			if events++; enough(events, event.Kv.ModRevision) {
				return events, nil
			}
		}
	}
	return events, ctx.Err()
}

// The first list after a reboot, of each kind. The counts include the start, at which etcd reads its whole file.
func coldLists() {
	keys, capMB := int(option("pods", 50000)), option("cap", 750)
	m := cappedMember(keys, 0, capMB)
	defer m.cluster.end()
	first := func(what string, list lister) (took, reads float64) {
		before := m.disk.counts
		start := m.cluster.reboot(syscall.SIGTERM)
		took, _ = m.step(what, m.list(list))
		reads = float64(m.disk.counts.minus(before).reads)
		say("%s, from the reboot: %.1f s, %.0f reads, %.3f a Pod; %s", what, start+took, reads, reads/float64(keys), m.groupMemory())
		return start + took, reads
	}
	pagesTook, pagesReads := first("pages", byPages(int64(option("page", 500))))
	streamTook, streamReads := first("RangeStream", byStream)
	goal(streamTook < 1.25*pagesTook && streamReads < 1.25*pagesReads, "RangeStream costs at most 1.25 times as much as pages")
	if bytes := float64(keys * podBytes); bytes < 0.8*capMB*1e6 {
		goal(pagesReads < 3000*bytes/500e6, "a store that fits takes at most 3,000 reads for 50,000 Pods")
	}
}

// A watch with prev_kv, on a store of three times the memory.
func coldWatch() {
	keys := int(option("pods", 60000))
	m := cappedMember(keys, 0, option("cap", 200))
	defer m.cluster.end()
	m.cluster.reboot(syscall.SIGTERM)
	time.Sleep(10 * time.Second) // preloading would count as the watcher's reads
	beside := func(what string, span float64, load func(context.Context), wanted int) (delayMs, share float64) {
		ctx, cancel := context.WithCancel(within(span))
		var delays tally
		other, revision := delays.bystander(ctx, m.connect()), m.status().Header.Revision
		before, begin := m.disk.counts, time.Now()
		together(other, func() { time.Sleep(200 * time.Millisecond); load(ctx) }, func() {
			defer cancel()
			events, err := followPods(ctx, m.connect(), revision, func(events int, _ int64) bool { return events == wanted })
			goal(err == nil || (wanted == 0 && ctx.Err() != nil), "the watch goes on")
			used := m.disk.counts.minus(before)
			share = float64(used.reads) / (m.disk.speed.iops*since(begin) - float64(used.writes))
			say("%s: %d events in %.1f s; %v: %.0f %% of the requests that writes left", what, events, since(begin), used, 100*share)
		})
		say("another key's watcher meanwhile: %v; %s", &delays, m.groupMemory())
		return delays.at(100), share
	}
	var writes tally
	delayMs, share := beside("Pods change", option("seconds", 20), func(ctx context.Context) {
		writes.offer(ctx, option("rate", 300), podUpdates(m.Client, keys, podBytes))()
	}, 0)
	say("the writes: %v", &writes)
	goal(share > 0.8, "the watch uses 80 % of the free requests")
	goal(delayMs < 1000, "other watchers are less than 1 s behind")

	const deleted = 3000 // two thirds of them are cold
	end := must(m.Get(within(90), podPrefix, etcd.WithPrefix(), etcd.WithKeysOnly(), etcd.WithLimit(deleted+1))).Kvs[deleted].Key
	delayMs, _ = beside("Pods are deleted", 90, func(ctx context.Context) { m.Delete(ctx, podPrefix, etcd.WithRange(string(end))) }, deleted)
	goal(delayMs < 100, "a deletion delays other watchers by less than 100 ms")
}

// What an API server does at its start. It lists one half of the Pods in each way, and then watches until it has
// the write that was the newest a second ago.
func (m *member) listAndWatch(ctx context.Context, revision int64, keys int, begin time.Time) error {
	const middle = podPrefix + "team-128"
	var got [2]int
	var errs [2]error
	pager, streamer := m.connect(), m.connect()
	together(func() {
		got[0], errs[0] = byPages(10000)(ctx, pager, podPrefix, middle, revision)
		say("after %.0f s: %d of %d Pods by pages", since(begin), got[0], keys)
	}, func() {
		got[1], errs[1] = byStream(ctx, streamer, middle, podsEnd, revision)
		say("after %.0f s: %d of %d Pods by RangeStream", since(begin), got[1], keys)
	})
	if got[0]+got[1] != keys {
		return errors.Join(errors.New("the list is incomplete"), errs[0], errs[1])
	}
	var newest atomic.Int64
	go func() {
		for ; ctx.Err() == nil; time.Sleep(time.Second) {
			if r, err := m.Get(ctx, "x"); err == nil {
				newest.Store(r.Header.Revision)
			}
		}
	}()
	_, err := followPods(ctx, pager, revision, func(_ int, at int64) bool { return newest.Load() > 0 && at >= newest.Load() })
	return err
}

// The whole job after a reboot, under steady writes and compactions. A twelfth of the store is history.
// 12 GB need 25 GB of disk, 17 GB of memory and limit=3000.
func recovery() {
	gb, interval := option("gb", 1.2), option("interval", 300)
	keys := int(gb * 1e9 / podBytes * 11 / 12)
	m := cappedMember(keys, keys/11, option("cap", 1250*gb))
	defer m.cluster.end()
	m.disk.uncached = true
	ctx, cancel := context.WithCancel(within(option("patience", 2*interval)))
	defer cancel()
	before, begin := m.disk.counts, time.Now()
	report := func(what string) {
		say("after %.0f s: %s; %v; %s", since(begin), what, m.disk.counts.minus(before), m.groupMemory())
	}
	m.start("existing")
	go func() {
		for time.Sleep(30 * time.Second); ctx.Err() == nil; time.Sleep(30 * time.Second) {
			report(fmt.Sprintf("CPU %.0f s", m.cpu()))
		}
	}()
	if !m.servesWithin(ctx) {
		report("GAVE UP: it does not serve yet")
		goal(false, "the member starts")
		return
	}
	report("it serves")
	revision := m.status().Header.Revision
	var writes, delays tally
	together(writes.offer(ctx, option("offer", 12)*1e6/podBytes, podUpdates(m.Client, keys, podBytes)),
		delays.bystander(ctx, m.connect()),
		func() { m.Compact(ctx, revision); compactEvery(ctx, m.Client, interval) },
		func() {
			defer cancel()
			err := m.listAndWatch(ctx, revision, keys, begin)
			if err == nil {
				report("the watch is current")
			} else {
				report(fmt.Sprintf("GAVE UP: %q", err))
			}
			goal(err == nil && since(begin) < interval, "the API server is current within one interval of compaction")
		})
	say("writes: %v; another key's watcher: %v", &writes, &delays)
	goal(writes.failed == 0, "no write fails")
}
