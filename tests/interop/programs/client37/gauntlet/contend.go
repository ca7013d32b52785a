package main

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

func (g *gauntlet) session(client *clientv3.Client) *concurrency.Session {
	for g.over.Err() == nil {
		session, err := concurrency.NewSession(client, concurrency.WithTTL(60))
		g.call(err, false)
		if err == nil {
			return session
		}
	}
	return nil
}

// locks: many want one lock, half of them lose patience. What they leave behind must not hold up
// the others.
func (g *gauntlet) locks() {
	client := g.dial()
	defer client.Close()
	var holders atomic.Int32
	together(8, func(i int) {
		random, session := g.random(600+i), g.session(client)
		if session == nil {
			return
		}
		defer session.Close()
		mutex := concurrency.NewMutex(session, g.name+"-lock")
		for g.over.Err() == nil {
			deadline := patience
			if i%2 == 0 {
				deadline = time.Duration(random.Intn(50)) * time.Millisecond
			}
			ctx, cancel := context.WithTimeout(context.Background(), deadline)
			err := mutex.Lock(ctx)
			cancel()
			g.call(err, deadline < patience)
			if err == nil {
				if holders.Add(1) != 1 {
					g.write("bad two hold one lock")
				}
				time.Sleep(time.Duration(random.Intn(3)) * time.Millisecond)
				holders.Add(-1)
			}
			ctx, cancel = patiently()
			if err == nil {
				g.call(mutex.Unlock(ctx), false)
			} else { // its key may be there, or come later
				session.Close()
				if session = g.session(client); session == nil {
					cancel()
					return
				}
				mutex = concurrency.NewMutex(session, g.name+"-lock")
			}
			cancel()
		}
	})
}

func (g *gauntlet) elections() {
	client := g.dial()
	defer client.Close()
	var leaders atomic.Int32
	together(4, func(i int) {
		random, session := g.random(700+i), g.session(client)
		if session == nil {
			return
		}
		defer session.Close()
		election := concurrency.NewElection(session, g.name+"-election")
		for round := 0; g.over.Err() == nil; round++ {
			ctx, cancel := patiently()
			err := election.Campaign(ctx, fmt.Sprint(i, round))
			g.call(err, false)
			if err == nil {
				if leaders.Add(1) != 1 {
					g.write("bad two lead in one election")
				}
				time.Sleep(time.Duration(random.Intn(5)) * time.Millisecond)
				leaders.Add(-1)
				g.call(election.Resign(ctx), false)
			}
			cancel()
		}
	})
}

// leases: each is kept alive, and its key must be there until it is revoked.
func (g *gauntlet) leases() {
	client := g.dial()
	defer client.Close()
	together(20, func(i int) {
		ctx, cancel := g.untilEnd()
		defer cancel()
		last, stoodStill := time.Now(), false
		lease, err := client.Grant(ctx, 10)
		g.call(err, false)
		if err != nil {
			return
		}
		alive, err := client.KeepAlive(ctx, lease.ID)
		if err != nil {
			g.call(err, false)
			return
		}
		key := fmt.Sprintf("%s/leased/%d", g.name, i)
		floor := g.put(client, key, value(g.random(800+i), 40), patience, clientv3.WithLease(lease.ID))
		for g.over.Err() == nil {
			select {
			case _, open := <-alive:
				// A program that stood still has lost its lease by itself. It may learn that only
				// after it has read answers from before the standstill.
				stoodStill = stoodStill || time.Since(last) >= 9*time.Second
				last = time.Now()
				if !open {
					if !stoodStill {
						g.write("bad a lease that was kept alive has ended")
					}
					return
				}
			case <-g.over.Done():
			}
		}
		g.get(client, key, floor)
		revoked, err := client.Revoke(ctx, lease.ID)
		g.call(err, false)
		if err == nil {
			g.write("del %s %d", key, revoked.Header.Revision)
		}
	})
}
