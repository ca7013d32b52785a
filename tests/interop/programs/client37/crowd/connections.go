package main

import (
	"context"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const diallers = 32

var held []*clientv3.Client

// hold opens `count` clients, each of which reads a key and stays connected.
func hold() figures {
	held = make([]*clientv3.Client, *count)
	inParallel(diallers, func(n int) {
		for i := n; i < *count; i += diallers {
			held[i] = dial()
			must(held[i].Get(context.Background(), "k"))
		}
	})
	return figures{}
}

// storm opens `count` clients at once, as after a member's restart. Each retries until it has read
// a key, or until the time is up.
func storm() figures {
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(*seconds)*time.Second)
	defer cancel()
	held = make([]*clientv3.Client, *count)
	begin := time.Now()
	var unserved atomic.Int64
	inParallel(*count, func(n int) {
		held[n] = dial()
		if _, err := held[n].Get(ctx, "k"); err != nil {
			unserved.Add(1)
		}
	})
	return figures{"unserved": float64(unserved.Load()), "seconds": time.Since(begin).Seconds()}
}
