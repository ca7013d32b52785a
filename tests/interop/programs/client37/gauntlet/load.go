package main

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"math/rand"
	"sync"
	"time"

	"go.etcd.io/etcd/client/v3"
)

const (
	connections = 3
	writersEach = 5
	valueMax    = 1400000
)

// value is of no other write, where it is long enough for that.
func value(random *rand.Rand, size int) []byte {
	unique := fmt.Appendf(nil, "%016x", random.Uint64())
	return bytes.Repeat(unique, size/len(unique)+1)[:size]
}

// Most values are small; of the others each order of magnitude is as likely.
func valueSize(random *rand.Rand) int {
	if random.Intn(100) < 85 {
		return 16 + random.Intn(200)
	}
	if random.Intn(100) < 70 {
		return 16 + random.Intn(20000)
	}
	return 16 + int(math.Exp(random.Float64()*math.Log(valueMax-16)))
}

// put writes and notes what came of it: the revision, 0 where that is not known.
func (g *gauntlet) put(c *clientv3.Client, key string, value []byte, deadline time.Duration,
	options ...clientv3.OpOption) int64 {
	ctx, cancel := context.WithTimeout(context.Background(), deadline)
	defer cancel()
	answer, err := c.Put(ctx, key, string(value), options...)
	g.call(err, deadline < patience)
	revision := int64(0)
	if err == nil {
		revision = answer.Header.Revision
	}
	g.write("put %s %s %s", key, sum(value), outcome(revision, err))
	return revision
}

// get notes the key's revision as it was read. `floor`: the last that this client knew it to have.
func (g *gauntlet) get(c *clientv3.Client, key string, floor int64, options ...clientv3.OpOption) {
	ctx, cancel := patiently()
	defer cancel()
	answer, err := c.Get(ctx, key, options...)
	g.call(err, false)
	if err != nil {
		return
	}
	revision := int64(0)
	if len(answer.Kvs) > 0 {
		revision = answer.Kvs[0].ModRevision
	}
	g.write("get %s %d %d %d", key, answer.Header.Revision, revision, floor)
}

// A key has one writer. After a write of which nobody can say whether it was carried out the writer
// takes another key, so that all that is read from one can be judged.
type ownKey struct {
	name  string
	floor int64
}

type writer struct {
	*gauntlet
	client *clientv3.Client
	random *rand.Rand
	prefix string
	keys   [8]ownKey
	made   int
}

func (w *writer) fresh() ownKey {
	w.made++
	return ownKey{name: fmt.Sprintf("%s%d", w.prefix, w.made)}
}

func (w *writer) wrote(key *ownKey, revision int64) {
	if revision == 0 {
		*key = w.fresh()
		return
	}
	key.floor = revision
}

func (w *writer) delete(key *ownKey) {
	ctx, cancel := patiently()
	defer cancel()
	answer, err := w.client.Delete(ctx, key.name, clientv3.WithPrevKV())
	w.call(err, false)
	if err == nil && answer.Deleted > 0 {
		w.write("del %s %d", key.name, answer.Header.Revision)
	}
	*key = w.fresh()
}

// txn writes two keys, deletes one and reads what may be megabytes, all in one.
func (w *writer) txn(key *ownKey) {
	other := w.fresh().name
	a, b := value(w.random, valueSize(w.random)/2+16), value(w.random, 16+w.random.Intn(100))
	ctx, cancel := patiently()
	defer cancel()
	answer, err := w.client.Txn(ctx).
		If(clientv3.Compare(clientv3.ModRevision(key.name), "=", key.floor)).
		Then(clientv3.OpPut(key.name, string(a), clientv3.WithPrevKV()), clientv3.OpPut(other, string(b)),
			clientv3.OpGet(w.prefix, clientv3.WithPrefix(), clientv3.WithLimit(20))).
		Else(clientv3.OpGet(key.name)).Commit()
	w.call(err, false)
	revision := int64(0)
	if err == nil {
		revision = answer.Header.Revision
		if !answer.Succeeded {
			w.write("bad a comparison with the last revision of a key failed")
			*key = w.fresh()
			return
		}
	}
	w.write("put %s %s %s", key.name, sum(a), outcome(revision, err))
	w.write("put %s %s %s", other, sum(b), outcome(revision, err))
	w.wrote(key, revision)
}

func (w *writer) step() {
	key := &w.keys[w.random.Intn(len(w.keys))]
	switch chance := w.random.Intn(100); {
	case chance < 35:
		w.wrote(key, w.put(w.client, key.name, value(w.random, valueSize(w.random)), patience))
	case chance < 40: // too small to be told from others: a key for each
		w.put(w.client, w.fresh().name, value(w.random, 1+w.random.Intn(15)), patience, clientv3.WithPrevKV())
	case chance < 50:
		deadline := time.Duration(w.random.Intn(20000)) * time.Microsecond
		w.wrote(key, w.put(w.client, key.name, value(w.random, valueSize(w.random)), deadline))
	case chance < 75:
		w.get(w.client, key.name, key.floor)
	case chance < 80:
		w.get(w.client, key.name, 0, clientv3.WithSerializable())
	case chance < 90:
		w.txn(key)
	default:
		w.delete(key)
	}
}

func (g *gauntlet) writer(client *clientv3.Client, number int) {
	w := &writer{gauntlet: g, client: client, random: g.random(number),
		prefix: fmt.Sprintf("%s/w%d/", g.name, number)}
	for i := range w.keys {
		w.keys[i] = w.fresh()
	}
	g.watchUntilEnd(client, w.prefix, w.random)
	for g.over.Err() == nil {
		w.step()
		time.Sleep(time.Duration(w.random.Intn(20)) * time.Millisecond)
	}
	g.put(client, w.prefix+"end", []byte("the end"), patience)
}

// busy calls without a pause, from few goroutines on one connection.
func (g *gauntlet) busy() {
	client := g.dial()
	defer client.Close()
	together(4, func(i int) {
		random, key := g.random(100+i), fmt.Sprintf("%s/busy/%d", g.name, i)
		for floor := int64(0); g.over.Err() == nil; {
			g.get(client, key, floor)
			if floor = g.put(client, key, value(random, 100), patience); floor == 0 {
				key += "'"
			}
		}
	})
}

func together(count int, do func(i int)) {
	var group sync.WaitGroup
	for i := range count {
		group.Go(func() {
			do(i)
		})
	}
	group.Wait()
}

// bursts sends at once on one connection what others would send in a minute: more than a window,
// a queue or a limit on what is under way has room for.
func (g *gauntlet) bursts() {
	client := g.dial()
	defer client.Close()
	random := g.random(200)
	over, _ := g.over.Deadline()
	time.Sleep(time.Until(over) / 4)
	large := fmt.Sprintf("%s/burst/read", g.name)
	floor := g.put(client, large, value(random, 40000), patience)
	kinds := []func(round, i int, seed int64){
		func(round, i int, seed int64) { // transactions that write and have large answers
			key, v := fmt.Sprintf("%s/burst/%d/%d", g.name, round, i), value(rand.New(rand.NewSource(seed)), 30)
			ctx, cancel := patiently()
			defer cancel()
			answer, err := client.Txn(ctx).Then(clientv3.OpPut(key, string(v)), clientv3.OpGet(large)).Commit()
			g.call(err, false)
			revision := int64(0)
			if err == nil {
				revision = answer.Header.Revision
			}
			g.write("put %s %s %s", key, sum(v), outcome(revision, err))
		},
		func(round, i int, seed int64) { // large requests
			if i < 90 {
				key := fmt.Sprintf("%s/burst/%d/%d", g.name, round, i)
				g.put(client, key, value(rand.New(rand.NewSource(seed)), 800000), patience)
			}
		},
		func(round, i int, seed int64) { // writes among many reads
			if i%10 == 0 {
				key := fmt.Sprintf("%s/burst/%d/%d", g.name, round, i)
				g.put(client, key, value(rand.New(rand.NewSource(seed)), 30), patience)
				return
			}
			g.get(client, large, floor)
		},
	}
	for round := 0; g.over.Err() == nil; round++ {
		seed := random.Int63()
		together(2000, func(i int) { kinds[round%len(kinds)](round, i, seed+int64(i)) })
		time.Sleep(time.Duration(random.Intn(1000)) * time.Millisecond)
	}
}
