package main

import (
	"context"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc"
)

func (s *side) grant(ttl int64) int64 { return int64(must(s.cli.Grant(ctx, ttl)).ID) }

func grantAndRevoke(s *side) int {
	return s.call("Lease/LeaseRevoke", &pb.LeaseRevokeRequest{ID: s.grant(600)})
}

// etcd's proxy sometimes withholds the answer for a third of the TTL. The wait shows in the elapsed time.
func renewOnce(s *side) int {
	c, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	if _, err := s.cli.KeepAliveOnce(c, clientv3.LeaseID(s.num["lease"])); c.Err() == nil {
		check(err)
	}
	return 0
}

// renewMany is a row in which one stream renews 3,000 leases at once, as etcd's Go client does.
func renewMany(g *rig) {
	const leases = 3000
	g.step(func(s *side) {
		parallel(leases, 200, func(i int) { s.call("Lease/LeaseGrant", &pb.LeaseGrantRequest{ID: int64(i + 1), TTL: 3000}) })
	})
	g.row("3,000 renewals on one stream", func(s *side) int {
		c, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		renewals := must(pb.NewLeaseClient(s.cli.ActiveConnection()).LeaseKeepAlive(c))
		exchange(leases, func(i int) { check(renewals.Send(&pb.LeaseKeepAliveRequest{ID: int64(i + 1)})) }, func() { must(renewals.Recv()) })
		return 0
	})
}

func leases(g *rig) {
	g.step(func(s *side) { s.plain(1); s.num["lease"] = s.grant(3000); s.fill("/l/", 3, 64, s.num["lease"]) })
	ttl := func(s *side) int {
		return s.call("Lease/LeaseTimeToLive", &pb.LeaseTimeToLiveRequest{ID: s.num["lease"], Keys: true})
	}
	g.row("grant and revoke", grantAndRevoke)
	g.row("KeepAliveOnce", renewOnce)
	g.row("TimeToLive, 3 keys", ttl)
	g.unary("Leases, 1", "Lease/LeaseLeases", &pb.LeaseLeasesRequest{})
	g.once("revoke with 20k keys", func(s *side) { s.num["big"] = s.grant(600); s.fill("/r/", 20000, 64, s.num["big"]) },
		func(s *side) int { return s.call("Lease/LeaseRevoke", &pb.LeaseRevokeRequest{ID: s.num["big"]}) })
	g.row("attach 5,000 keys", func(s *side) int { s.fill("/l/", 5000, 64, s.num["lease"]); return 0 })
	g.step(func(s *side) { s.fill("/l/", 20000, 64, s.num["lease"]) })
	g.row("TimeToLive, 20k keys", ttl)
	g.once("1,000 are granted, get a key and expire", func(*side) {}, func(s *side) int {
		w := s.watch(&pb.WatchCreateRequest{Key: []byte("/e/"), RangeEnd: end("/e/")})
		defer w.close()
		parallel(1000, 100, func(i int) { s.call("KV/Put", &pb.PutRequest{Key: key("/e/", i), Lease: s.grant(2)}) })
		return w.events(2000)
	})
	g.row("1,000 grants, 100 at once", func(s *side) int { parallel(1000, 100, func(int) { s.grant(3000) }); return 0 })
	g.step(func(s *side) {
		parallel(20000-len(must(s.cli.Leases(ctx)).Leases), 200, func(i int) { s.grant(int64(3000 + i*7919%1000)) })
	})
	g.unary("Leases, 20k", "Lease/LeaseLeases", &pb.LeaseLeasesRequest{})
	renewMany(g)
}

func locks(g *rig) {
	g.step(func(s *side) {
		s.plain(1)
		s.obj["sessions"] = many(200, func(int) *concurrency.Session { return must(concurrency.NewSession(s.cli, concurrency.WithTTL(900))) })
	})
	session := func(s *side, i int) *concurrency.Session { return s.obj["sessions"].([]*concurrency.Session)[i] }
	for _, n := range []int{1, 200} {
		each := func(name string, f func(s *side, i int)) {
			g.row(fmt.Sprintf("%s, %d at once", name, n), func(s *side) int { parallel(n, n, func(i int) { f(s, i) }); return 0 })
		}
		each("Lock service", func(s *side, i int) {
			c := v3lockpb.NewLockClient(s.cli.ActiveConnection())
			held := must(c.Lock(ctx, &v3lockpb.LockRequest{Name: []byte("lock"), Lease: int64(session(s, i).Lease())}))
			must(c.Unlock(ctx, &v3lockpb.UnlockRequest{Key: held.Key}))
		})
		each("client's mutex", func(s *side, i int) {
			m := concurrency.NewMutex(session(s, i), "mutex")
			check(m.Lock(ctx))
			check(m.Unlock(ctx))
		})
		each("Election service", func(s *side, i int) {
			c := v3electionpb.NewElectionClient(s.cli.ActiveConnection())
			won := must(c.Campaign(ctx, &v3electionpb.CampaignRequest{Name: []byte("vote"), Lease: int64(session(s, i).Lease()), Value: []byte("a")}))
			must(c.Proclaim(ctx, &v3electionpb.ProclaimRequest{Leader: won.Leader, Value: []byte("b")}))
			must(c.Leader(ctx, &v3electionpb.LeaderRequest{Name: []byte("vote")}))
			must(c.Resign(ctx, &v3electionpb.ResignRequest{Leader: won.Leader}))
		})
	}
}

type wc = pb.WatchCreateRequest

type stream struct {
	pb.Watch_WatchClient
	close func()
}

func (s *side) stream() stream {
	c, cancel := context.WithTimeout(ctx, 2*time.Minute)
	return stream{must(pb.NewWatchClient(s.cli.ActiveConnection()).Watch(c, grpc.MaxCallRecvMsgSize(1<<30))), cancel}
}
func (w stream) create(r *wc) {
	check(w.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: r}}))
}
func (w stream) cancel(id int64) {
	check(w.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CancelRequest{CancelRequest: &pb.WatchCancelRequest{WatchId: id}}}))
}

// exchange sends n requests while it reads n answers.
func exchange(n int, send func(i int), receive func()) {
	parallel(2, 2, func(job int) {
		for i := range n {
			if job == 0 {
				send(i)
			} else {
				receive()
			}
		}
	})
}
func (w stream) exchange(n int, send func(i int)) { exchange(n, send, func() { must(w.Recv()) }) }
func (w stream) events(n int) (got int) {
	for got < n {
		r := must(w.Recv())
		if r.Canceled {
			panic("cancelled: " + r.CancelReason)
		}
		got += len(r.Events)
	}
	return got
}
func (s *side) watch(r *wc) stream { w := s.stream(); w.create(r); must(w.Recv()); return w }

// watched is a row with n watchers on one stream, which lasts for the row.
func (g *rig) watched(name string, n int, create func(i int) *wc, f func(s *side, w stream) int) {
	g.run(name, row{op: func(s *side) int {
		if s.obj["stream"] == nil {
			w := s.stream()
			w.exchange(n, func(i int) { w.create(create(i)) })
			s.obj["stream"] = w
		}
		return f(s, s.obj["stream"].(stream))
	}, after: func(s *side) {
		if w, ok := s.obj["stream"].(stream); ok {
			w.close()
		}
		delete(s.obj, "stream")
	}})
}

func prefixWatch(p string, r *wc) *wc { r.Key, r.RangeEnd = []byte(p), end(p); return r }

func fanOut(g *rig, name string, watchers, size int, r *wc) {
	r.Key = []byte("/fan")
	g.watched(name, watchers, func(int) *wc { return r }, func(s *side, w stream) int {
		s.call("KV/Put", &pb.PutRequest{Key: r.Key, Value: value(0, size)})
		return w.events(watchers)
	})
}

func watches(g *rig) {
	g.step(func(s *side) { s.plain(1) })
	single := func(i int) *wc { return &wc{Key: key("/w/", i), WatchId: int64(i + 1)} }
	ranged := func(i int) *wc { return prefixWatch(string(key("/w/", i)), &wc{WatchId: int64(i + 1)}) }
	g.row("a new stream for a watch", func(s *side) int { s.watch(single(0)).close(); return 0 })
	g.watched("create and cancel", 0, nil, func(s *side, w stream) int {
		w.create(single(0))
		w.cancel(must(w.Recv()).WatchId)
		must(w.Recv())
		return 0
	})
	for i, create := range []func(int) *wc{single, ranged} {
		kind := []string{"keys", "prefixes"}[i]
		g.watched("create and cancel 5,000 "+kind, 0, nil, func(s *side, w stream) int {
			w.exchange(5000, func(i int) { w.create(create(i)) })
			w.exchange(5000, func(i int) { w.cancel(int64(i + 1)) })
			return 0
		})
		g.watched("128 puts beside 5,000 idle watchers of "+kind, 5000, create, func(s *side, _ stream) int { s.fill("/w0/", 128, 64, 0); return 0 })
	}
	for _, n := range []int{1, 5000} {
		g.watched(fmt.Sprint("progress request, watchers: ", n), n, single, func(s *side, w stream) int {
			check(w.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}}))
			must(w.Recv())
			return 0
		})
	}
	fanOut(g, "a small event to 100 watchers", 100, 256, &wc{})
	fanOut(g, "100 KB to 20 watchers", 20, 100000, &wc{})
	fanOut(g, "1 MB with prev_kv to 5 watchers", 5, 1000000, &wc{PrevKv: true})
	g.step(func(s *side) {
		s.num["from"] = s.rev() + 1
		for range 3 {
			s.fill("/h/", 20000, 256, 0)
		}
		s.num["deleted"] = s.rev() + 1
		s.call("KV/DeleteRange", wipe("/h/", false))
	})
	replay := func(name, mark string, watchers, events int, f func(i int) *wc) {
		g.row(name, func(s *side) int {
			w := s.stream()
			defer w.close()
			for i := range watchers {
				r := f(i)
				r.StartRevision = s.num[mark]
				w.create(r)
			}
			return w.events(events)
		})
	}
	noPut := []pb.WatchCreateRequest_FilterType{pb.WatchCreateRequest_NOPUT}
	replay("replay 80k events", "from", 1, 4*vary(20000), func(int) *wc { return prefixWatch("/h/", &wc{}) })
	replay("replay 80k events, prev_kv", "from", 1, 4*vary(20000), func(int) *wc { return prefixWatch("/h/", &wc{PrevKv: true}) })
	replay("replay 80k events, no puts", "from", 1, vary(20000), func(int) *wc { return prefixWatch("/h/", &wc{Filters: noPut}) })
	replay("replay one key of 80k events", "from", 1, 4, func(int) *wc { return &wc{Key: key("/h/", 5)} })
	replay("replay 500 keys of 80k events", "from", 500, 2000, func(i int) *wc { return &wc{Key: key("/h/", i)} })
	replay("replay 500 prefixes of 80k events", "from", 500, 20000, func(i int) *wc { return prefixWatch(fmt.Sprintf("/h/%07d", i), &wc{}) })
	replay("replay a deletion of 10k keys, prev_kv, fragments", "deleted", 1, 10000, func(int) *wc { return prefixWatch("/h/0000", &wc{PrevKv: true, Fragment: true}) })
	g.step(func(s *side) { s.num["from"] = s.rev() + 1; s.fill("/g/", 300, 100000, 0) })
	replay("replay 300 x 100 KB", "from", 1, 300, func(int) *wc { return prefixWatch("/g/", &wc{}) })
	replay("replay 300 x 100 KB, fragments", "from", 1, 300, func(int) *wc { return prefixWatch("/g/", &wc{Fragment: true}) })
}

// The CPU of all three members, for calls at a follower.
func three(g *rig) {
	g.step(func(s *side) {
		s.plain(3)
		for _, a := range s.addrs {
			if st := must(s.cli.Status(ctx, a)); st.Leader != st.Header.MemberId {
				s.addr = a
			}
		}
		s.cli = s.dial(clientv3.Config{})
		s.num["lease"] = s.grant(3000)
		s.fill("/l/", 5000, 16, s.num["lease"])
	})
	g.row("idle for 0.5 s", func(*side) int { time.Sleep(500 * time.Millisecond); return 0 })
	g.unary("small put", "KV/Put", smallPut)
	g.unary("small get", "KV/Range", one)
	g.unary("put 100 KB", "KV/Put", &pb.PutRequest{Key: []byte("/k"), Value: value(0, 100000)})
	g.unary("put 1 MB", "KV/Put", &pb.PutRequest{Key: []byte("/k"), Value: value(0, 1000000)})
	g.row("128 puts", func(s *side) int { s.fill("/p/", 128, 256, 0); return 0 })
	g.row("grant and revoke", grantAndRevoke)
	g.row("KeepAliveOnce", renewOnce)
	for _, keys := range []bool{false, true} {
		g.row(fmt.Sprint("TimeToLive of 5,000 keys, listed ", keys), func(s *side) int {
			return s.call("Lease/LeaseTimeToLive", &pb.LeaseTimeToLiveRequest{ID: s.num["lease"], Keys: keys})
		})
	}
	renewMany(g)
}

// The CPU of the proxy alone, before a member of its own kind.
func proxies(kind string) func(*rig) {
	return func(g *rig) {
		g.step(func(s *side) {
			s.plain(1)
			s.fill("/a/", 20000, 256, 0)
			s.fill("/b/", 1, 1000000, 0)
			s.num["lease"] = s.grant(3000)
			behind := s.addr
			s.addr = address()
			s.measured = append(s.measured[:0], s.spawn(kind, "start", "--endpoints", behind, "--listen-addr", s.addr))
			awaitPort(s.addr)
			s.cli = s.dial(clientv3.Config{})
		})
		g.unary("small get", "KV/Range", one)
		g.unary("small put", "KV/Put", smallPut)
		g.row("1,000 gets, 100 at once", func(s *side) int { parallel(1000, 100, func(int) { s.call("KV/Range", one) }); return 0 })
		g.unary("get 1 MB", "KV/Range", &rr{Key: key("/b/", 0)})
		g.unary("put 1 MB", "KV/Put", &pb.PutRequest{Key: []byte("/k"), Value: value(0, 1000000)})
		g.unary("list 20k keys", "KV/Range", under("/a/", &rr{}))
		g.row("a new connection for a get", func(s *side) int { return freshCall(s.addr, nil) })
		if kind == "gateway" {
			return
		}
		g.unary("small get, cached", "KV/Range", &rr{Key: one.Key, Serializable: true})
		g.unary("get 1 MB, cached", "KV/Range", &rr{Key: key("/b/", 0), Serializable: true})
		g.unary("list 20k keys, cached", "KV/Range", under("/a/", &rr{Serializable: true}))
		g.row("128 puts", func(s *side) int { s.fill("/p/", 128, 256, 0); return 0 })
		g.row("KeepAliveOnce", renewOnce)
		g.row("a new stream for a watch", func(s *side) int { s.watch(&wc{Key: []byte("/w")}).close(); return 0 })
		fanOut(g, "a small event to 100 watchers", 100, 256, &wc{})
		fanOut(g, "100 KB to 20 watchers", 20, 100000, &wc{})
		g.row("replay 20k events", func(s *side) int {
			w := s.stream()
			defer w.close()
			w.create(prefixWatch("/a/", &wc{StartRevision: 1}))
			return w.events(vary(20000))
		})
		g.row("Snapshot", func(s *side) int { s.drain("Maintenance/Snapshot", &pb.SnapshotRequest{}); return 0 })
	}
}
