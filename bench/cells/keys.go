package main

import (
	"fmt"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	_ "google.golang.org/grpc/encoding/gzip"
)

type (
	rr = pb.RangeRequest
	op = *pb.RequestOp
)

func putOp(r *pb.PutRequest) op {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: r}}
}
func getOp(r *rr) op { return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: r}} }
func txnOp(r *pb.TxnRequest) op {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: r}}
}
func delOp(r *pb.DeleteRangeRequest) op {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: r}}
}
func under(prefix string, r *rr) *rr { r.Key, r.RangeEnd = []byte(prefix), end(prefix); return r }
func wipe(prefix string, prev bool) *pb.DeleteRangeRequest {
	return &pb.DeleteRangeRequest{Key: []byte(prefix), RangeEnd: end(prefix), PrevKv: prev}
}
func many[T any](n int, f func(i int) T) (all []T) {
	for i := range n {
		all = append(all, f(i))
	}
	return all
}

var (
	one      = &rr{Key: []byte("/one")}
	smallPut = &pb.PutRequest{Key: []byte("/put")} // main sets the value, once it knows the seed
)

const (
	up   = pb.RangeRequest_ASCEND
	down = pb.RangeRequest_DESCEND
)

func ranges(g *rig) {
	g.step(func(s *side) {
		s.plain(1)
		s.fill("/a/", 50000, 256, 0)
		s.fill("/s/", 100, 256, 0)
		s.num["old"] = s.rev()
		s.fill("/a/", 20000, 256, 0)
		s.fill("/s/", 40, 256, 0)
		s.num["new"] = s.rev()
		s.fill("/pad/", 100, 100000, 0) // so that the keys above are not the newest changes
	})
	g.unary("one key", "KV/Range", &rr{Key: key("/a/", 7)})
	g.unary("one key, serializable", "KV/Range", &rr{Key: key("/a/", 7), Serializable: true})
	g.unary("a missing key", "KV/Range", &rr{Key: []byte("/none")})
	for _, size := range [][2]string{{"100 keys: ", "/s/"}, {"50k keys: ", "/a/"}} {
		add := func(name string, r *rr) { g.unary(size[0]+name, "KV/Range", under(size[1], r)) }
		at := func(name string, f func(s *side) *rr) {
			g.row(size[0]+name, func(s *side) int { return s.call("KV/Range", under(size[1], f(s))) })
		}
		add("all", &rr{})
		add("keys_only", &rr{KeysOnly: true})
		add("count_only", &rr{CountOnly: true})
		add("limit 10", &rr{Limit: 10})
		add("by key, descending", &rr{SortOrder: down})
		add("by key, descending, limit 1", &rr{SortOrder: down, Limit: 1})
		for _, by := range []pb.RangeRequest_SortTarget{pb.RangeRequest_VERSION, pb.RangeRequest_CREATE, pb.RangeRequest_MOD, pb.RangeRequest_VALUE} {
			name := "by " + strings.ToLower(by.String())
			add(name, &rr{SortTarget: by, SortOrder: up})
			add(name+", descending, limit 10", &rr{SortTarget: by, SortOrder: down, Limit: 10})
		}
		add("by mod, keys_only", &rr{SortTarget: pb.RangeRequest_MOD, SortOrder: up, KeysOnly: true})
		add("by create, keys_only, limit 1", &rr{SortTarget: pb.RangeRequest_CREATE, SortOrder: up, KeysOnly: true, Limit: 1})
		at("min_mod, few pass", func(s *side) *rr { return &rr{MinModRevision: s.num["new"] - 1} })
		at("min_create, none pass, keys_only", func(s *side) *rr { return &rr{MinCreateRevision: s.num["new"], KeysOnly: true} })
		at("max_create, limit 10", func(s *side) *rr { return &rr{MaxCreateRevision: s.num["old"], Limit: 10} })
		at("old revision", func(s *side) *rr { return &rr{Revision: s.num["old"]} })
		at("old revision, count_only", func(s *side) *rr { return &rr{Revision: s.num["old"], CountOnly: true} })
		at("old revision, limit 500", func(s *side) *rr { return &rr{Revision: s.num["old"], Limit: 500} })
		at("old revision, keys_only", func(s *side) *rr { return &rr{Revision: s.num["old"], KeysOnly: true} })
		g.row(size[0]+"RangeStream", func(s *side) int { return s.drain("KV/RangeStream", under(size[1], &rr{})) })
	}
	long := "/l/" + strings.Repeat("segment/", 125)
	g.step(func(s *side) { s.fill(long, 10000, 64, 0) })
	g.unary("10k keys of 1 KB: one", "KV/Range", &rr{Key: key(long, 777)})
	g.unary("10k keys of 1 KB: all", "KV/Range", under(long, &rr{}))
	g.unary("10k keys of 1 KB: keys_only", "KV/Range", under(long, &rr{KeysOnly: true}))
	g.unary("10k keys of 1 KB: count_only", "KV/Range", under(long, &rr{CountOnly: true}))
	g.row("10k keys of 1 KB: overwrite 1,000", func(s *side) int { s.fill(long, 1000, 64, 0); return 0 })
}

func history(g *rig) {
	g.step(func(s *side) {
		s.plain(1)
		s.fill("/t/", 100000, 16, 0)
		s.num["full"] = s.rev()
		s.call("KV/DeleteRange", wipe("/t/", false))
		s.call("KV/Put", &pb.PutRequest{Key: []byte("/t/z")})
	})
	g.unary("100k tombstones: all", "KV/Range", under("/t/", &rr{}))
	g.unary("100k tombstones: limit 1", "KV/Range", under("/t/", &rr{Limit: 1}))
	g.unary("100k tombstones: count_only", "KV/Range", under("/t/", &rr{CountOnly: true}))
	g.unary("100k tombstones: DeleteRange", "KV/DeleteRange", wipe("/t/0", false))
	at := func(name, mark string, r *rr) {
		g.row(name, func(s *side) int { r.Revision = s.num[mark]; return s.call("KV/Range", r) })
	}
	at("100k tombstones: before the deletion, count_only", "full", under("/t/", &rr{CountOnly: true}))
	at("100k tombstones: before the deletion, limit 500", "full", under("/t/", &rr{Limit: 500}))
	at("100k tombstones: before the deletion, keys_only", "full", under("/t/", &rr{KeysOnly: true}))
	at("100k tombstones: before the deletion, all", "full", under("/t/", &rr{}))
	for _, c := range []struct{ keys, versions int }{{10000, 14}, {1000, 100}} {
		prefix, name := fmt.Sprint("/v", c.versions, "/"), fmt.Sprintf("%d keys of %d versions: ", c.keys, c.versions)
		g.step(func(s *side) {
			for v := range c.versions {
				if s.fill(prefix, c.keys, 64, 0); v == 0 {
					s.num["first"] = s.rev()
				}
			}
		})
		at(name+"newest", "none", under(prefix, &rr{}))
		at(name+"oldest", "first", under(prefix, &rr{}))
		at(name+"oldest, keys_only", "first", under(prefix, &rr{KeysOnly: true}))
		at(name+"oldest, count_only", "first", under(prefix, &rr{CountOnly: true}))
		at(name+"oldest, limit 10", "first", under(prefix, &rr{Limit: 10}))
	}
	g.step(func(s *side) {
		s.num["first"] = s.rev() + 1
		parallel(20000, 200, func(int) { s.call("KV/Put", smallPut) })
	})
	at("a key of 20k versions: newest", "none", &rr{Key: smallPut.Key})
	at("a key of 20k versions: oldest", "first", &rr{Key: smallPut.Key})
}

func modAbove(k, rangeEnd []byte) *pb.Compare {
	return &pb.Compare{Key: k, RangeEnd: rangeEnd, Target: pb.Compare_MOD, Result: pb.Compare_GREATER, TargetUnion: &pb.Compare_ModRevision{}}
}
func valueIs(k, rangeEnd, v []byte, result pb.Compare_CompareResult) *pb.Compare {
	return &pb.Compare{Key: k, RangeEnd: rangeEnd, Target: pb.Compare_VALUE, Result: result, TargetUnion: &pb.Compare_Value{Value: v}}
}

func txns(g *rig) {
	g.step(func(s *side) { s.plain(1); s.fill("/a/", 50000, 256, 0); s.fill("/s/", 100, 256, 0) })
	add := func(name string, compare []*pb.Compare, ops ...op) {
		g.unary(name, "KV/Txn", &pb.TxnRequest{Compare: compare, Success: ops})
	}
	put := putOp(smallPut)
	mods := many(127, func(i int) *pb.Compare { return modAbove(key("/a/", i*300), nil) })
	add("empty", nil)
	add("1 comparison and a put", mods[:1], put)
	add("127 comparisons of mod", mods)
	add("127 comparisons of mod and a put", mods, put)
	add("127 comparisons of values and a put", many(127, func(i int) *pb.Compare { return valueIs(key("/a/", i), nil, value(i, 256), pb.Compare_EQUAL) }), put)
	gets := many(127, func(i int) op { return getOp(&rr{Key: key("/a/", i*300)}) })
	add("127 gets", nil, gets...)
	add("127 gets and a put", nil, append(gets, put)...)
	add("100 lists of 100 keys", nil, many(100, func(int) op { return getOp(under("/s/", &rr{})) })...)
	add("128 puts", nil, many(128, func(i int) op { return putOp(&pb.PutRequest{Key: key("/p/", i), Value: value(i, 256)}) })...)
	add("128 puts with prev_kv", nil, many(128, func(i int) op { return putOp(&pb.PutRequest{Key: key("/p/", i), Value: value(i, 256), PrevKv: true}) })...)
	add("128 deletions of nothing", nil, many(128, func(i int) op { return delOp(wipe(string(key("/n/", i)), false)) })...)
	add("60 nested, each with a put", nil, many(60, func(i int) op {
		return txnOp(&pb.TxnRequest{Compare: mods[i : i+1], Success: []op{putOp(&pb.PutRequest{Key: key("/p/", i)})}})
	})...)
	deep := put
	for i := range 30 {
		deep = txnOp(&pb.TxnRequest{Compare: mods[i : i+1], Success: []op{deep}})
	}
	add("nested 30 deep", nil, deep)
	for _, size := range [][2]string{{"100 keys: ", "/s/"}, {"50k keys: ", "/a/"}} {
		p := size[1]
		add(size[0]+"compare mod", []*pb.Compare{modAbove([]byte(p), end(p))})
		add(size[0]+"compare mod, and a put", []*pb.Compare{modAbove([]byte(p), end(p))}, put)
		add(size[0]+"compare values, and a put", []*pb.Compare{valueIs([]byte(p), end(p), []byte("x"), pb.Compare_NOT_EQUAL)}, put)
		add(size[0]+"a put and a list", nil, put, getOp(under(p, &rr{})))
		add(size[0]+"a put and a count", nil, put, getOp(under(p, &rr{CountOnly: true})))
		add(size[0]+"a put and the first created", nil, put, getOp(under(p, &rr{SortTarget: pb.RangeRequest_CREATE, SortOrder: up, Limit: 1})))
	}
}

func deletes(g *rig) {
	g.step(func(s *side) { s.plain(1) })
	g.row("put and delete one key", func(s *side) int {
		return s.call("KV/Put", smallPut) + s.call("KV/DeleteRange", &pb.DeleteRangeRequest{Key: smallPut.Key})
	})
	for _, c := range []struct {
		name       string
		keys, size int
	}{{"30k keys", 30000, 256}, {"200 values of 100 KB", 200, 100000}} {
		for _, prev := range []bool{false, true} {
			g.once(fmt.Sprint(c.name, ", prev_kv ", prev), func(s *side) { s.fill(fmt.Sprint("/d", s.next("d"), "/"), c.keys, c.size, 0) },
				func(s *side) int { return s.call("KV/DeleteRange", wipe(fmt.Sprint("/d", s.num["d"], "/"), prev)) })
		}
	}
}

func bigValues(g *rig) {
	g.step(func(s *side) { s.plain(1, "--quota-backend-bytes", "8000000000") })
	zip := grpc.UseCompressor("gzip")
	for _, size := range []int{100000, 1000000} {
		name, k := fmt.Sprint(size/1000, " KB: "), key("/k", size)
		put, prefix := &pb.PutRequest{Key: k, Value: value(0, size)}, fmt.Sprint("/b", size, "/")
		g.step(func(s *side) { s.fill(prefix, 30000000/size, size, 0); s.call("KV/Put", put) })
		g.unary(name+"get, just written", "KV/Range", &rr{Key: k})
		g.unary(name+"put", "KV/Put", put)
		g.unary(name+"put with prev_kv", "KV/Put", &pb.PutRequest{Key: k, Value: put.Value, PrevKv: true})
		g.unary(name+"put with ignore_value", "KV/Put", &pb.PutRequest{Key: k, IgnoreValue: true})
		g.row(name+"get, older", func(s *side) int { return s.call("KV/Range", &rr{Key: key(prefix, int(s.next("i")%30))}) })
		g.unary(name+"compare the value", "KV/Txn", &pb.TxnRequest{Compare: []*pb.Compare{valueIs(k, nil, put.Value, pb.Compare_EQUAL)}})
		g.unary(name+"put, gzip", "KV/Put", put, zip)
		g.unary(name+"get, gzip", "KV/Range", &rr{Key: k}, zip)
		g.unary(name+"list 30 MB", "KV/Range", under(prefix, &rr{}))
		g.unary(name+"list 30 MB, keys_only", "KV/Range", under(prefix, &rr{KeysOnly: true}))
		g.unary(name+"list 30 MB by mod, limit 1", "KV/Range", under(prefix, &rr{SortTarget: pb.RangeRequest_MOD, SortOrder: down, Limit: 1}))
		g.unary(name+"list 30 MB by value", "KV/Range", under(prefix, &rr{SortTarget: pb.RangeRequest_VALUE, SortOrder: up}))
		g.unary(name+"list 30 MB by value, limit 1", "KV/Range", under(prefix, &rr{SortTarget: pb.RangeRequest_VALUE, SortOrder: up, Limit: 1}))
	}
	g.unary("small get, gzip", "KV/Range", one, zip)
	g.unary("small put, gzip", "KV/Put", smallPut, zip)
}

func upkeep(g *rig) {
	compact := func(s *side) int {
		return s.call("KV/Compact", &pb.CompactionRequest{Revision: s.rev(), Physical: true})
	}
	rows := func(name string) {
		g.unary(name+"Status", "Maintenance/Status", &pb.StatusRequest{})
		g.unary(name+"Hash", "Maintenance/Hash", &pb.HashRequest{})
		g.row(name+"put and HashKV", func(s *side) int {
			s.call("KV/Put", smallPut)
			return s.call("Maintenance/HashKV", &pb.HashKVRequest{})
		})
		g.row(name+"Snapshot", func(s *side) int { return s.drain("Maintenance/Snapshot", &pb.SnapshotRequest{}) })
		g.row(name+"put and Compact", func(s *side) int { s.call("KV/Put", smallPut); return compact(s) })
		g.unary(name+"Defragment, nothing to free", "Maintenance/Defragment", &pb.DefragmentRequest{})
	}
	g.step(func(s *side) { s.plain(1) })
	g.unary("MemberList", "Cluster/MemberList", &pb.MemberListRequest{Linearizable: true})
	g.unary("Alarm", "Maintenance/Alarm", &pb.AlarmRequest{})
	rows("empty: ")
	for _, c := range []struct {
		name       string
		keys, size int
	}{{"100k keys: ", 100000, 256}, {"500 x 100 KB: ", 500, 100000}} {
		g.step(func(s *side) {
			s.call("KV/DeleteRange", wipe("/a/", false))
			s.call("KV/Put", smallPut)
			compact(s)
			s.call("Maintenance/Defragment", &pb.DefragmentRequest{})
			s.fill("/a/", c.keys, c.size, 0)
		})
		rows(c.name)
		g.once(c.name+"Compact a third", func(s *side) { s.fill("/a/", c.keys/2, c.size, 0) }, compact)
		g.once(c.name+"Defragment a third", func(s *side) { s.fill("/a/", c.keys/2, c.size, 0); compact(s) },
			func(s *side) int { return s.call("Maintenance/Defragment", &pb.DefragmentRequest{}) })
	}
}
