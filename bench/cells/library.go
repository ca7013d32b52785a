// The CPU time of libcoracle beside that of etcd's Go client. Both call one member of ours.

package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

func library(g *rig) {
	g.source(func(s *side) { s.fill("/a/", 20000, 256, 0); s.fill("/b/", 1, 1000000, 0) })
	g.step(func(s *side) {
		c := s.command("library-calls", s.ours.addr)
		if s != s.ours {
			c = exec.Command(must(os.Executable()), "-calls", s.ours.addr)
		}
		s.obj["orders"], s.obj["answers"] = must(c.StdinPipe()), must(c.StdoutPipe())
		s.obj["caller"] = s.measure(s.launch(c))
	})
	add := func(name, verb, key string, size, times int) {
		g.row(name, func(s *side) (entries int) {
			must(fmt.Fprintln(s.obj["orders"].(io.Writer), verb, key, vary(size), times))
			if _, err := fmt.Fscanln(s.obj["answers"].(io.Reader), &entries); err != nil {
				panic(failure(s.obj["caller"].(*exec.Cmd), err))
			}
			return entries
		})
	}
	add("20 gets", "get", "/one", 0, 20)
	add("20 puts", "put", "/put", 256, 20)
	add("20 transactions", "txn", "/put", 256, 20)
	add("get 1 MB", "get", "/b/", 0, 1)
	add("put 1 MB", "put", "/put", 1000000, 1)
	add("list 20k keys", "get", "/a/", 0, 1)
	add("watch 20k events", "watch", "/a/", 20000, 1)
	add("5 locks, each with its lease", "lock", "/lock", 0, 5)
}

// serveCalls is ../library_calls.c, with etcd's client.
func serveCalls(endpoint string) {
	cli, text := (&side{addr: endpoint}).dial(clientv3.Config{}), string(noise)
	call := func(verb, key string, size int) (entries int) {
		switch verb {
		case "get":
			return len(must(cli.Get(ctx, key, clientv3.WithPrefix())).Kvs)
		case "put":
			must(cli.Put(ctx, key, text[:size]))
		case "txn":
			must(cli.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision("/none"), "=", 0)).Then(clientv3.OpPut(key, text[:size])).Commit())
		case "watch":
			c, cancel := context.WithCancel(ctx)
			defer cancel()
			for changes := cli.Watch(c, key, clientv3.WithPrefix(), clientv3.WithRev(1)); entries < size; {
				r := <-changes
				check(r.Err())
				entries += len(r.Events)
			}
		case "lock":
			session := must(concurrency.NewSession(cli))
			check(concurrency.NewMutex(session, key).Lock(ctx))
			check(session.Close())
		}
		return entries
	}
	for orders := bufio.NewScanner(os.Stdin); orders.Scan(); {
		var verb, key string
		var size, times, entries int
		must(fmt.Sscan(orders.Text(), &verb, &key, &size, &times))
		for range times {
			entries += call(verb, key, size)
		}
		fmt.Println(entries)
	}
}
