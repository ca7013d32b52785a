// Calls in the shapes that Kubernetes' API server gives them.

package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
)

const podPrefix = "/registry/pods/"

// Values are random bytes, as under encryption at rest.
var noise = sync.OnceValue(func() string {
	data := make([]byte, 32<<20)
	rand.NewChaCha8([32]byte{}).Read(data)
	return string(data)
})

func value(size int) string { return noise()[rand.IntN(len(noise())-size):][:size] }

// The order of the keys is not that of their writing.
func podKey(i int) string {
	mixed := uint32(i) * 2654435761
	return fmt.Sprintf("%steam-%03d/service-7d9f8c6b54-%08x", podPrefix, mixed>>24, mixed)
}

// Has the shape of the API server's update, but never meets a conflict.
func update(c *etcd.Client, key string, size int) error {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	_, err := c.Txn(ctx).If(etcd.Compare(etcd.ModRevision(key), "<", 1<<30)).
		Then(etcd.OpPut(key, value(size))).Else(etcd.OpGet(key)).Commit()
	return err
}

func podUpdates(c *etcd.Client, keys, size int) func() error {
	return func() error { return update(c, podKey(rand.IntN(keys)), size) }
}

func leaseUpdates(c *etcd.Client, keys int) func() error {
	return func() error {
		return update(c, fmt.Sprintf("/registry/leases/kube-node-lease/node-%06d", rand.IntN(keys)), 500)
	}
}

func gets(c *etcd.Client) func() error {
	return func() error { _, err := c.Get(within(5), "/registry/health"); return err }
}

func fill(c *etcd.Client, count, size int, key func(int) string) {
	fillWith(c, count, size, func(i int) etcd.Op { return etcd.OpPut(key(i), value(size)) })
}

func fillWith(c *etcd.Client, count, size int, put func(int) etcd.Op) {
	var next atomic.Int64
	batch, begin := min(100, max(1, 500000/size)), time.Now()
	work := func() {
		for from := int(next.Add(int64(batch))) - batch; from < count; from = int(next.Add(int64(batch))) - batch {
			sleepUntil(begin.Add(seconds(float64(from*size) / 1e6 / option("fill", 1e6)))) // MB/s, for a shared machine
			var puts []etcd.Op
			for i := from; i < min(count, from+batch); i++ {
				puts = append(puts, put(i))
			}
			for try := 0; ; try++ {
				if _, err := c.Txn(within(60)).Then(puts...).Commit(); err == nil || try == 5 {
					check(err)
					break
				}
			}
		}
	}
	together(work, work, work)
}

func together(works ...func()) {
	var all sync.WaitGroup
	for _, work := range works {
		all.Go(work)
	}
	all.Wait()
}

// As the API server does: to the revision of the previous turn.
func compactEvery(ctx context.Context, c *etcd.Client, period float64) {
	for previous := int64(0); ctx.Err() == nil; {
		if now, err := c.Get(ctx, "x", etcd.WithSerializable()); err == nil {
			if previous > 0 {
				c.Compact(ctx, previous)
			}
			previous = now.Header.Revision
		}
		select {
		case <-ctx.Done():
		case <-time.After(seconds(period)):
		}
	}
}
