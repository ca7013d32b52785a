package main

import (
	"context"
	"fmt"
	"math"
	"math/rand"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

// A watcher notes all that it is told, and with each answer up to where that is said to be complete.
type watcher struct {
	*gauntlet
	id int
}

func (g *gauntlet) newWatcher(from int64, key, end string, prev bool) *watcher {
	g.mutex.Lock()
	g.watchID++
	w := &watcher{g, g.watchID}
	g.mutex.Unlock()
	g.write("watch %d %d %s %s %t", w.id, from, key, end, prev)
	return w
}

func (w *watcher) event(kind mvccpb.Event_EventType, kv, prev *mvccpb.KeyValue) {
	before := int64(0)
	if prev != nil {
		before = prev.ModRevision
	}
	w.write("event %d %d %s %d %s %d", w.id, kv.ModRevision, kv.Key, kv.Version, sum(kv.Value), before)
}

// follow reads until the watch ends, or the key that its writer puts last is seen.
func (w *watcher) follow(ctx context.Context, answers clientv3.WatchChan, end string) {
	for answer := range answers {
		if err := answer.Err(); err != nil {
			w.write("cut %d %s", w.id, err)
			return
		}
		ended := false
		for _, event := range answer.Events {
			w.event(event.Type, event.Kv, event.PrevKv)
			ended = ended || string(event.Kv.Key) == end
		}
		w.write("told %d %d", w.id, answer.Header.Revision)
		if ended {
			w.write("done %d", w.id)
			return
		}
	}
	if ctx.Err() == context.DeadlineExceeded {
		w.write("late %d", w.id)
	} else if ctx.Err() == nil {
		w.write("cut %d without a word", w.id)
	} else {
		w.write("done %d", w.id)
	}
}

// untilEnd: the load's time, and what a busy machine may need to tell the rest.
func (g *gauntlet) untilEnd() (context.Context, context.CancelFunc) {
	left, _ := g.over.Deadline()
	return context.WithDeadline(context.Background(), left.Add(patience))
}

func randomOptions(random *rand.Rand) (options []clientv3.OpOption, prev bool) {
	if random.Intn(2) == 0 {
		options = append(options, clientv3.WithFragment())
	}
	if random.Intn(2) == 0 {
		options = append(options, clientv3.WithPrevKV())
		prev = true
	}
	if random.Intn(2) == 0 {
		options = append(options, clientv3.WithProgressNotify())
	}
	return options, prev
}

// watchUntilEnd watches a prefix, whose writer puts "end" there last.
func (g *gauntlet) watchUntilEnd(client *clientv3.Client, prefix string, random *rand.Rand) {
	options, prev := randomOptions(random)
	w := g.newWatcher(1, prefix, clientv3.GetPrefixRangeEnd(prefix), prev)
	options = append(options, clientv3.WithPrefix(), clientv3.WithRev(1))
	g.watches.Go(func() {
		ctx, cancel := g.untilEnd()
		defer cancel()
		w.follow(ctx, client.Watch(ctx, prefix, options...), prefix+"end")
	})
}

// watchAll: a watcher of everything, and two that read so slowly that the server has to wait.
func (g *gauntlet) watchAll(client *clientv3.Client) {
	g.watchUntilEnd(client, g.name+"/", g.random(300))
	for i := range 2 {
		g.watches.Go(func() {
			g.slowWatch(g.random(310+i), i == 0)
		})
	}
}

// slowWatch goes below clientv3, which reads on though nobody takes what it has read.
func (g *gauntlet) slowWatch(random *rand.Rand, fragment bool) {
	client := g.dial()
	defer client.Close()
	ctx, cancel := g.untilEnd()
	defer cancel()
	key := g.name + "/"
	w := g.newWatcher(1, key, clientv3.GetPrefixRangeEnd(key), true)
	limit := math.MaxInt32
	if fragment { // that of other languages' clients: a piece must not be larger
		limit = 4 << 20
	}
	stream, err := etcdserverpb.NewWatchClient(client.ActiveConnection()).Watch(ctx,
		grpc.MaxCallRecvMsgSize(limit))
	if err == nil {
		err = stream.Send(&etcdserverpb.WatchRequest{RequestUnion: &etcdserverpb.WatchRequest_CreateRequest{
			CreateRequest: &etcdserverpb.WatchCreateRequest{Key: []byte(key), StartRevision: 1, PrevKv: true,
				RangeEnd: []byte(clientv3.GetPrefixRangeEnd(key)), Fragment: fragment}}})
	}
	for err == nil {
		var answer *etcdserverpb.WatchResponse
		if answer, err = stream.Recv(); err != nil {
			break
		}
		ended := false
		for _, event := range answer.Events {
			w.event(event.Type, event.Kv, event.PrevKv)
			ended = ended || string(event.Kv.Key) == key+"end"
		}
		if answer.Canceled {
			w.write("cut %d %s", w.id, answer.CancelReason)
			return
		}
		if !answer.Fragment && !answer.Created {
			w.write("told %d %d", w.id, answer.Header.Revision)
		}
		if ended {
			w.write("done %d", w.id)
			return
		}
		if random.Intn(20) == 0 && g.over.Err() == nil {
			time.Sleep(time.Duration(random.Intn(2000)) * time.Millisecond)
		}
	}
	if ctx.Err() != nil {
		w.write("late %d", w.id)
	} else {
		w.write("cut %d %s", w.id, err)
	}
}

// fragments deletes at once what makes an answer of several messages, while other watches are made
// and given up on the same stream.
func (g *gauntlet) fragments() {
	client := g.dial()
	defer client.Close()
	random, prefix := g.random(400), g.name+"/pieces/"
	ctx, cancel := g.untilEnd()
	defer cancel()
	w := g.newWatcher(1, prefix, clientv3.GetPrefixRangeEnd(prefix), true)
	answers := client.Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithRev(1), clientv3.WithPrevKV(),
		clientv3.WithFragment())
	g.watches.Add(1)
	followed := make(chan struct{})
	go func() {
		defer g.watches.Done()
		defer close(followed)
		w.follow(ctx, answers, prefix+"end")
	}()
	for round := 0; g.over.Err() == nil; round++ {
		for i := range 10 {
			g.put(client, fmt.Sprintf("%s%d/%d", prefix, round, i), value(random, 700000), patience)
		}
		deleted := make(chan struct{})
		go func() {
			defer close(deleted)
			within := fmt.Sprintf("%s%d/", prefix, round)
			patient, cancel := patiently()
			defer cancel()
			answer, err := client.Delete(patient, within, clientv3.WithPrefix(), clientv3.WithPrevKV())
			g.call(err, false)
			if err == nil {
				for _, kv := range answer.PrevKvs {
					g.write("del %s %d", kv.Key, answer.Header.Revision)
				}
			}
		}()
		for range 50 {
			brief, cancel := context.WithCancel(ctx)
			client.Watch(brief, g.name+"/nothing", clientv3.WithCreatedNotify())
			cancel()
		}
		<-deleted
	}
	g.put(client, prefix+"end", []byte("the end"), patience)
	<-followed
}

// briefWatches begin anywhere in the history and are given up after a while.
func (g *gauntlet) briefWatches() {
	client := g.dial()
	defer client.Close()
	random := g.random(500)
	for g.over.Err() == nil {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		status, err := client.Get(ctx, g.name+"/nothing")
		g.call(err, false)
		cancel()
		if err != nil {
			continue
		}
		from := max(1, status.Header.Revision-random.Int63n(2000))
		together(1+random.Intn(20), func(int) {
			key := g.name + "/" + strings.Repeat("w", random.Intn(2))
			options, prev := randomOptions(rand.New(rand.NewSource(from)))
			options = append(options, clientv3.WithPrefix(), clientv3.WithRev(from))
			w := g.newWatcher(from, key, clientv3.GetPrefixRangeEnd(key), prev)
			ctx, cancel := context.WithCancel(context.Background())
			time.AfterFunc(time.Duration(from%700)*time.Millisecond, cancel)
			w.follow(ctx, client.Watch(ctx, key, options...), "")
		})
	}
}
