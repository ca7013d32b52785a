package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

const (
	sessionTTL = 10
	longTTL    = 3600
	bulkBytes  = 200_000
	lockHeld   = 50 * time.Millisecond
)

// A client begins each of its kinds of call Rate times a second, whatever has become of earlier calls.
type client struct {
	Name     string
	Members  []int
	Deadline float64
	Kinds    []string
	Rate     int
	PodBytes int `json:"pod_bytes"`

	etcd    *clientv3.Client
	lease   clientv3.LeaseID
	rivals  []*concurrency.Session // for locks; they outlast every trouble
	session atomic.Pointer[concurrency.Session]
	events  clientv3.WatchChan
	serial  atomic.Int64
}

var kinds = map[string]func(*client, context.Context) error{
	"txn":     (*client).txn,
	"grant":   (*client).grant,
	"session": (*client).checkSession,
	"lock":    (*client).lock,
	"watch":   (*client).watch,
	"follow":  (*client).follow,
	"readyz":  (*client).readyz,
	"put": func(c *client, ctx context.Context) error {
		return c.put(ctx, 0)
	},
	"pod": func(c *client, ctx context.Context) error {
		return c.put(ctx, c.PodBytes)
	},
	"get": func(c *client, ctx context.Context) error {
		return c.get(ctx)
	},
	"local-get": func(c *client, ctx context.Context) error {
		return c.get(ctx, clientv3.WithSerializable())
	},
	"leader-get": func(c *client, ctx context.Context) error {
		return c.get(clientv3.WithRequireLeader(ctx))
	},
	"renew": func(c *client, ctx context.Context) error {
		return errorOf(c.etcd.KeepAliveOnce(ctx, c.lease))
	},
	"ttl": func(c *client, ctx context.Context) error {
		answer, err := c.etcd.TimeToLive(ctx, c.lease)
		if err == nil && answer.TTL < 0 {
			return errors.New("wrong: a live lease is called gone")
		}
		return err
	},
	"bulk-put": func(c *client, ctx context.Context) error {
		return errorOf(c.etcd.Put(ctx, "/bulk", strings.Repeat("v", bulkBytes)))
	},
	"bulk-get": func(c *client, ctx context.Context) error {
		return errorOf(c.etcd.Get(ctx, "/bulk"))
	},
}

func (c *client) prepare() {
	c.etcd = connect(c.Name, "app", c.Members)
	c.lease = must(c.etcd.Grant(story, longTTL)).ID
	if slices.Contains(c.Kinds, "lock") {
		for range 2 {
			c.rivals = append(c.rivals, must(concurrency.NewSession(c.etcd, concurrency.WithTTL(longTTL))))
		}
	}
	if slices.Contains(c.Kinds, "session") {
		c.session.Store(must(concurrency.NewSession(c.etcd, concurrency.WithTTL(sessionTTL))))
	}
	if slices.Contains(c.Kinds, "follow") {
		c.events = c.etcd.Watch(story, "/", clientv3.WithPrefix())
	}
}

// The order of the kinds varies, or else the round robin could bring a kind to one member only.
func (c *client) play() {
	random := rand.New(rand.NewSource(plan.Seed))
	for turn := 0.0; ; turn++ {
		for place, i := range random.Perm(len(c.Kinds)) {
			sleepUntil((turn + (float64(place)+random.Float64())/float64(len(c.Kinds))) / float64(c.Rate))
			if stopped.Load() {
				return
			}
			kind := c.Kinds[i]
			begin(c.Name+" "+kind, c.Deadline, func(ctx context.Context) error { return kinds[kind](c, ctx) })
		}
	}
}

func (c *client) newKey() string { return fmt.Sprintf("/%s/%d", c.Name, c.serial.Add(1)) }

var errTwice = errors.New("wrong: a write took effect twice")

// A write that was acknowledged. No key is written twice.
type write struct {
	key, value string
	revision   int64
}

var latest atomic.Pointer[write] // of all clients

func (c *client) put(ctx context.Context, padding int) error {
	key := c.newKey()
	value := key + strings.Repeat("v", padding)
	answer, err := c.etcd.Put(ctx, key, value, clientv3.WithPrevKV())
	if err != nil {
		return err
	}
	if answer.PrevKv != nil {
		return errTwice
	}
	noteTerm(answer.Header.RaftTerm)
	latest.Store(&write{key, value, answer.Header.Revision})
	return nil
}

// get must see the latest write. A serializable read may miss it, if its revision says so.
func (c *client) get(ctx context.Context, options ...clientv3.OpOption) error {
	want := latest.Load()
	if want == nil {
		return errorOf(c.etcd.Get(ctx, "/key", options...))
	}
	answer, err := c.etcd.Get(ctx, want.key, options...)
	switch {
	case err != nil:
		return err
	case answer.Header.Revision < want.revision:
		if !clientv3.OpGet(want.key, options...).IsSerializable() {
			return errors.New("wrong: a linearizable read is stale")
		}
	case len(answer.Kvs) != 1:
		return errors.New("wrong: an acknowledged write is missing")
	case string(answer.Kvs[0].Value) != want.value || answer.Kvs[0].ModRevision != want.revision:
		return errors.New("wrong: a read differs from the write")
	}
	return nil
}

func (c *client) txn(ctx context.Context) error {
	key := c.newKey()
	absent := clientv3.Compare(clientv3.ModRevision(key), "=", 0)
	answer, err := c.etcd.Txn(ctx).If(absent).Then(clientv3.OpPut(key, "value")).Commit()
	if err == nil && !answer.Succeeded {
		return errTwice
	}
	return err
}

func (c *client) grant(ctx context.Context) error {
	lease, err := c.etcd.Grant(ctx, longTTL)
	if err != nil {
		return err
	}
	// The library repeats a revocation. If a failed attempt has taken effect, the next finds no lease.
	var attempts []error
	_, err = c.etcd.Revoke(context.WithValue(ctx, attemptsKey{}, &attempts), lease.ID)
	if !errors.Is(err, rpctypes.ErrLeaseNotFound) {
		return err
	}
	if len(attempts) == 1 {
		return errors.New("wrong: a lease that was just granted is gone")
	}
	return fmt.Errorf("%w, after %w", err, rpctypes.Error(attempts[0]))
}

// checkSession fails once for each session that is lost, and makes the next.
func (c *client) checkSession(context.Context) error {
	session := c.session.Load()
	if session == nil || session.Ctx().Err() == nil || !c.session.CompareAndSwap(session, nil) {
		return nil
	}
	go retry(story, func() error {
		next, err := concurrency.NewSession(c.etcd, concurrency.WithTTL(sessionTTL))
		c.session.Store(next)
		return err
	})
	return errors.New("the session is lost")
}

// lock lets the rivals contend. Each call has its own lock, so that one failed unlock does not fail
// all later calls.
func (c *client) lock(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var held atomic.Bool
	name, outcomes := c.newKey(), make(chan error, len(c.rivals))
	for _, rival := range c.rivals {
		go func() { outcomes <- hold(ctx, concurrency.NewMutex(rival, name), &held) }()
	}
	for range c.rivals {
		if err := <-outcomes; err != nil {
			return err
		}
	}
	return nil
}

func hold(ctx context.Context, mutex *concurrency.Mutex, held *atomic.Bool) error {
	if err := mutex.Lock(ctx); err != nil {
		return err
	}
	if held.Swap(true) {
		return errors.New("wrong: a lock has two holders")
	}
	time.Sleep(lockHeld)
	held.Store(false)
	return mutex.Unlock(ctx)
}

// watch waits for the event of its own write.
func (c *client) watch(ctx context.Context) error {
	key := c.newKey()
	written, err := c.etcd.Put(ctx, key, "value")
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answer, open := <-c.etcd.Watch(ctx, key, clientv3.WithRev(written.Header.Revision))
	if !open {
		return errors.New("no event has come")
	}
	if len(answer.Events) > 0 && answer.Events[0].Kv.ModRevision != written.Header.Revision {
		return errors.New("wrong: an event differs from the write")
	}
	return answer.Err()
}

func (c *client) readyz(ctx context.Context) error {
	answer, err := http.DefaultClient.Do(must(http.NewRequestWithContext(ctx, "GET", plan.Probes[c.Members[0]], nil)))
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if answer.StatusCode != http.StatusOK {
		_, failure, _ := strings.Cut(string(text), "[-]")
		failure, _, _ = strings.Cut(failure, "\n")
		return fmt.Errorf("%d %s", answer.StatusCode, failure)
	}
	return err
}

// follow fails if the watch of all keys has ended.
func (c *client) follow(context.Context) error {
	for {
		select {
		case answer, open := <-c.events:
			if !open || answer.Err() != nil {
				return errors.Join(errors.New("the watch has ended"), answer.Err())
			}
		default:
			return nil
		}
	}
}
