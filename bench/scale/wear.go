// Experiments on what writes cost a disk.

package main

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
)

// Bytes, requests and flushes at the device for each write.
func wear() {
	c := newCluster(1, 3, false)
	defer c.end()
	m := c.members[0]
	count := func(what string, size int, load func() *tally) float64 {
		before := m.disk.settled()
		n := float64(load().good)
		d := m.disk.settled().minus(before)
		say("%s: %.0f, each %.0f B (%.2f times the value, %.2f of them zeros), %.2f requests, %.2f flushes; %d MB on disk", what, n,
			float64(d.written)/n, float64(d.written)/n/float64(size), float64(d.zeros)/n/float64(size), float64(d.writes)/n, float64(d.flushes)/n, m.disk.usedMB())
		return float64(d.written) / n / float64(size)
	}
	c.age()
	count("lone writes of 256 B", 256, func() *tally { return inTurn(1000, 0, podUpdates(m.Client, 1000, 256)) })
	const keys, size = 6000, 10000
	fill(m.Client, keys, size, podKey)
	m.disk.speed = speed{requestMs: 1}
	turns := func(n int) *tally { // a compaction after each half of the keys
		var t tally
		for range n {
			previous := m.status().Header.Revision
			var left atomic.Int64
			left.Store(keys / 2)
			var callers []func()
			for range int(option("callers", 32)) {
				callers = append(callers, func() {
					for left.Add(-1) >= 0 {
						t.time(podUpdates(m.Client, keys, size))
					}
				})
			}
			together(callers...)
			must(m.Compact(within(60), previous, etcd.WithCompactPhysical()))
			time.Sleep(1500 * time.Millisecond)
		}
		return &t
	}
	turns(4)
	goal(count("Pods of 10 KB with compactions", size, func() *tally { return turns(6) }) < 3.0, "under 3.0 bytes for a byte")
}

// What one member's disk takes for long, with compactions.
func churn() {
	c := newCluster(1, 4, false)
	defer c.end()
	m, size := c.members[0], int(option("size", 10000))
	keys := 100e6 / size
	fill(m.Client, keys, size, podKey)
	m.disk.settled()
	m.disk.speed = chosenSpeed(speed{requestMs: 2, iops: 500, mbs: 100})
	span := option("seconds", 50)
	go compactEvery(within(span), m.Client, 8)
	for _, what := range []string{"first half", "second half"} {
		var t tally
		before := m.disk.counts
		if rate := option("rate", 0); rate > 0 {
			t.offer(within(span/2), rate, podUpdates(m.Client, keys, size))()
		} else {
			t.callers(within(span/2), int(option("callers", 100)), podUpdates(m.Client, keys, size))()
		}
		say("%s: %.1f MB/s: %v; %v; %d MB on disk", what, float64(t.good*size)/span*2/1e6, &t, m.disk.counts.minus(before), m.disk.usedMB())
		goal(t.failed == 0 && t.at(100) < 1000, "no write waits for a second")
	}
}

// The slowest of small writes at a modest rate, on three members with compactions.
func tail() {
	c := newCluster(3, 2, false)
	defer c.end()
	c.setDisks(chosenSpeed(gp3))
	leader, _ := c.roles()
	noise() // takes a fifth of a second, in which no write must be timed
	var t tally
	ctx := within(option("seconds", 60))
	go compactEvery(ctx, leader.Client, 15)
	t.offer(ctx, option("rate", 2000), func() error {
		_, err := leader.Put(context.Background(), podKey(rand.IntN(10000)), value(256))
		return err
	})()
	say("p99.9 %.1f ms: %v; the leader %v", t.at(99.9), &t, leader.disk.counts)
	goal(t.failed == 0, "no write fails")
}
