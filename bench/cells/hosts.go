// Rows on other hosts than the usual one: with many cores, and with more data than memory.

package main

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"unsafe"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
)

// Both servers have the threads of a host with eight cores. Calls come from 16 connections.
func threads(g *rig) {
	g.step(func(s *side) {
		s.env = []string{"CORACLE_FRONTS=6", "GOMAXPROCS=8"}
		s.plain(1)
		s.fill("/a/", 20000, 256, 0)
		s.fill("/b/", 1, 1000000, 0)
		s.num["lease"] = s.grant(3000)
		s.obj["connections"] = many(16, func(int) *grpc.ClientConn { return s.dial(clientv3.Config{}).ActiveConnection() })
	})
	spread := func(name string, calls, atOnce int, method string, req proto.Message) {
		g.row(name, func(s *side) int {
			all := s.obj["connections"].([]*grpc.ClientConn)
			parallel(calls, atOnce, func(i int) { invoke(all[i%len(all)], method, req) })
			return 0
		})
	}
	spread("16 gets, one at a time", 16, 1, "KV/Range", one)
	spread("16 puts, one at a time", 16, 1, "KV/Put", smallPut)
	spread("320 gets, 16 at once", 320, 16, "KV/Range", one)
	spread("320 puts, 16 at once", 320, 16, "KV/Put", smallPut)
	spread("1,000 puts, 200 at once", 1000, 200, "KV/Put", smallPut)
	spread("16 gets of 1 MB at once", 16, 16, "KV/Range", &rr{Key: key("/b/", 0)})
	spread("4 lists of 20k keys at once", 4, 4, "KV/Range", under("/a/", &rr{}))
	g.row("KeepAliveOnce", renewOnce)
	g.row("a new connection for a get", func(s *side) int { return freshCall(s.addr, nil) })
	fanOut(g, "a small event to 100 watchers", 100, 256, &wc{})
}

// evict takes the member's mapped files out of the page cache. Both servers map their stores.
func (s *side) evict() {
	pid := s.measured[0].Process.Pid
	process := must(unix.PidfdOpen(pid, 0))
	defer unix.Close(process)
	for line := range strings.Lines(string(must(os.ReadFile(fmt.Sprintf("/proc/%d/maps", pid))))) {
		at := strings.Index(line, s.dir)
		if at < 0 {
			continue
		}
		file, err := os.Open(strings.TrimSpace(line[at:]))
		if err != nil {
			continue // it was deleted
		}
		var area struct{ base, bytes uintptr }
		must(fmt.Sscanf(line, "%x-%x", &area.base, &area.bytes))
		area.bytes -= area.base
		check(file.Sync())
		if _, _, errno := syscall.Syscall6(unix.SYS_PROCESS_MADVISE, uintptr(process), uintptr(unsafe.Pointer(&area)), 1, unix.MADV_PAGEOUT, 0, 0); errno != 0 {
			panic("process_madvise, which needs root: " + errno.Error())
		}
		check(unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED))
		file.Close()
	}
}

func cold(g *rig) {
	g.step(func(s *side) {
		s.plain(1)
		s.fill("/a/", 20000, 256, 0)
		s.fill("/b/", 200, 100000, 0)
		s.fill("/pad/", 200, 100000, 0) // so that the keys above are not the newest changes
	})
	add := func(name string, op func(*side) int) { g.once(name, (*side).evict, op) }
	for _, c := range []struct {
		name, prefix string
		keys         int
	}{{"20k keys: ", "/a/", vary(20000)}, {"200 x 100 KB: ", "/b/", 200}} {
		add(c.name+"100 gets", func(s *side) (n int) {
			for i := range 100 {
				n += s.call("KV/Range", &rr{Key: key(c.prefix, i*7919%c.keys)})
			}
			return n
		})
		add(c.name+"list", func(s *side) int { return s.call("KV/Range", under(c.prefix, &rr{})) })
		add(c.name+"replay", func(s *side) int {
			w := s.watch(prefixWatch(c.prefix, &wc{StartRevision: 1}))
			defer w.close()
			return w.events(c.keys)
		})
	}
	add("put and HashKV", func(s *side) int {
		s.call("KV/Put", smallPut)
		return s.call("Maintenance/HashKV", &pb.HashKVRequest{})
	})
	add("Snapshot", func(s *side) int { return s.drain("Maintenance/Snapshot", &pb.SnapshotRequest{}) })
}
