// Experiments on how calls share disks and links. With mixed=1 the leader is etcd.

package main

import (
	"math/rand/v2"
	"os"
	"sync"
	"syscall"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
)

func newTrio(relayed bool) *cluster {
	c := &cluster{relayed: relayed}
	for range 3 {
		c.add(2)
	}
	if option("mixed", 0) > 0 {
		c.members[0].program = os.Args[2]
	}
	for _, m := range c.members {
		m.start("new")
	}
	for _, m := range c.members {
		m.await()
	}
	if leader, _ := c.roles(); leader != c.members[0] {
		must(leader.MoveLeader(within(20), c.members[0].status().Header.MemberId))
	}
	return c
}

// A follower, or with leader=1 the leader.
func (c *cluster) chosen() *member {
	leader, follower := c.roles()
	if option("leader", 0) > 0 {
		return leader
	}
	return follower
}

// Long links with room to spare: one client writes large values, and another small ones.
func links() {
	c := newTrio(true)
	defer c.end()
	c.rttMs = option("rtt", 70)
	m := c.chosen()
	other := m.connect()
	calm := inTurn(9, 0, leaseUpdates(other, 1))
	var bulk, small tally
	ctx, mbs := within(option("seconds", 15)), option("offer", 20)
	together(bulk.offer(ctx, mbs*20, podUpdates(m.Client, 1000, 50000)), small.offer(ctx, 10, leaseUpdates(other, 1)))
	say("a lone write %.0f ms; %.0f MB/s: %v; small writes beside: %v", calm.at(50), mbs, &bulk, &small)
	goal(bulk.failed == 0 && small.at(50) < 1.5*calm.at(50), "writes do not queue while links and disks have room")
}

func reads() {
	c := newTrio(true)
	defer c.end()
	c.rttMs = option("rtt", 70)
	leader, follower := c.roles()
	for i, m := range []*member{leader, follower} {
		alone := inTurn(15, 5, gets(m.Client))
		var among tally
		among.offer(within(option("seconds", 4)), option("rate", 150), gets(m.Client))()
		trips := among.at(50) / alone.at(50)
		say("at the %s: alone %.0f ms; among others %.2f times that: %v", []string{"leader", "follower"}[i],
			alone.at(50), trips, &among)
		goal(trips <= 1.1, "a read among others takes 1.1 round trips")
	}
}

// Bandwidth is plentiful, but flushes become slow: for good, or in a share of all moments (uneven=0.3).
// A sync takes several flushes. With change=1 the leader is stopped halfway.
func syncs() {
	c := newTrio(false)
	defer c.end()
	c.setDisks(speed{flushMs: 2})
	m, span := c.chosen(), option("seconds", 20)
	var bulk, small tally
	ctx := within(4 + span)
	slowDown := func() {
		time.Sleep(4 * time.Second)
		for moments := rand.New(rand.NewPCG(1, 1)); ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
			if moments.Float64() < option("uneven", 1) {
				c.setDisks(speed{flushMs: option("flush", 200)})
			} else {
				c.setDisks(speed{flushMs: 2})
			}
		}
	}
	change := func() {
		if option("change", 0) > 0 {
			time.Sleep(seconds(4 + span/2))
			c.members[0].process.Process.Signal(syscall.SIGTERM)
		}
	}
	together(bulk.offer(ctx, option("offer", 5)*20, podUpdates(m.Client, 1000, 50000)),
		small.offer(ctx, 10, leaseUpdates(m.connect(), 1)), slowDown, change)
	say("large writes: %v; small writes: %v", &bulk, &small)
	goal(bulk.failed+small.failed == 0, "slow syncs fail no write")
}

// The disks become slow while nothing is written, so no member knows of it.
func burst() {
	c := newTrio(false)
	defer c.end()
	m := c.chosen()
	inTurn(9, 0, leaseUpdates(m.Client, 1))
	time.Sleep(3 * time.Second)
	c.setDisks(chosenSpeed(speed{flushMs: 100}))
	var t tally
	var writes []func()
	for range int(option("mb", 20) * 20) {
		writes = append(writes, func() { t.time(podUpdates(m.Client, 1000, 50000)) })
	}
	together(writes...)
	say("%v", &t)
	goal(t.failed == 0, "a burst that the disks can take in time fails no write")
}

// Writes a second that the disks take from callers that each await their answer.
func capacity(write func() error) float64 {
	var warm, full tally
	callers := int(option("callers", 24))
	warm.callers(within(15), callers, write)()
	begin := time.Now()
	full.callers(within(20), callers, write)()
	rate := float64(full.good) / since(begin)
	say("capacity: %.1f writes a second: %v", rate, &full)
	return rate
}

func overload() {
	c := newTrio(false)
	defer c.end()
	c.setDisks(chosenSpeed(speed{requestMs: 2, iops: 500, mbs: 12}))
	c.overload(int(option("at", 3)), int(option("size", 50000)), option("capacity", 0))
}

func narrow() {
	c := newTrio(true)
	defer c.end()
	c.rttMs, c.linkMBs = option("rtt", 10), option("link", 4)
	size := option("size", 200000)
	c.overload(int(option("at", 1)), int(size), c.linkMBs*1e6/size)
}

// Long links are congested for a while under a steady load.
func congestion() {
	c := newTrio(true)
	defer c.end()
	c.rttMs = option("rtt", 200)
	m, mbs := c.chosen(), option("offer", 0.75)
	names := []string{"before", "congested", "the next 20 s", "after that"}
	links := []float64{option("link", 0), mbs / 3, option("link", 0), option("link", 0)}
	var writes [4]tally
	var all sync.WaitGroup
	for i, span := range []float64{8, option("seconds", 12), 20, 15} {
		c.linkMBs = links[i]
		all.Go(writes[i].offer(within(span), mbs*100, podUpdates(m.Client, 1000, 10000)))
		time.Sleep(seconds(span))
	}
	all.Wait()
	for i, name := range names {
		say("%s: %v", name, &writes[i])
	}
	goal(writes[0].failed+writes[3].failed == 0, "no write fails before the congestion, or from 20 s after it")
}

// A multiple of the capacity, which is `most` writes a second, is offered at `at` members; 0 has it measured.
// A modest client writes and reads there too, on connections of its own, or with shared=1 on those of the load.
func (c *cluster) overload(at, size int, most float64) {
	var greedy, modest []*etcd.Client
	for _, m := range c.members[3-at:] {
		greedy, modest = append(greedy, m.Client), append(modest, m.connect())
	}
	if option("shared", 0) > 0 {
		modest = greedy
	}
	oneOf := func(clients []*etcd.Client) *etcd.Client { return clients[rand.IntN(len(clients))] }
	write := func() error { return podUpdates(oneOf(greedy), 2000, size)() }
	if most == 0 {
		most = capacity(write)
	}
	span, term := option("seconds", 60)/2, c.members[0].status().RaftTerm
	var bulk, small, reads [2]tally
	half := func(i int) func() {
		return func() {
			time.Sleep(seconds(float64(i) * span))
			ctx := within(span)
			together(bulk[i].offer(ctx, most*option("times", 2), write),
				small[i].offer(ctx, 10, func() error { return leaseUpdates(oneOf(modest), 1)() }),
				reads[i].offer(ctx, 10, func() error { return gets(oneOf(modest))() }))
		}
	}
	together(half(0), half(1))
	c.setDisks(speed{})
	for i, name := range []string{"first", "second"} {
		say("%s half: %.0f %% of the capacity: %v", name, 100*float64(bulk[i].good)/span/most, &bulk[i])
		say("  modest writes: %v; reads: %v", &small[i], &reads[i])
	}
	say("%d new terms", c.members[0].status().RaftTerm-term)
	goal(float64(bulk[1].good)/span >= 0.8*most, "80 % of the capacity is used")
	goal(small[1].failed == 0, "no modest write fails in the second half")
	goal(small[1].at(99) < 2000, "modest writes take under 2 s")
}
