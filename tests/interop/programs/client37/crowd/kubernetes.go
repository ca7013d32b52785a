package main

import (
	"context"
	"fmt"
	"log"
	"math/rand/v2"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// The calls of three API servers, each at its own member. As in Kubernetes, a server has one
// connection for each resource, and watches all Pods and leases with their previous values. Calls
// come at random moments. Of ten, five renew a node's lease, two update a Pod, two read a Pod and
// one makes an event. In each round of calls a server lists all Pods in pages, and one compacts.
const (
	apiServers    = 3
	podCount      = 2000
	nodeCount     = 2000
	pageKeys      = 500
	roundCalls    = 5000
	podsPrefix    = "/registry/pods/"
	leasesPrefix  = "/registry/leases/kube-node-lease/"
	eventsPrefix  = "/registry/events/"
	smallObject   = 500
	callsAtATime  = 500
	eventLeaseTTL = 3600
)

type resource struct {
	prefix    string
	clients   [apiServers]*clientv3.Client
	revisions []atomic.Int64 // of each object, as the servers' caches have it
	unseen    atomic.Int64   // events that the watchers are still owed
}

var objectBytes = func() string {
	text := make([]byte, 20000)
	must(rand.NewChaCha8([32]byte{}).Read(text))
	return string(text)
}()

func newResource(prefix string, objects int) *resource {
	self := &resource{prefix: prefix, revisions: make([]atomic.Int64, objects)}
	for server := range self.clients {
		self.clients[server] = dialNumber(server)
	}
	return self
}

func (self *resource) key(object int) string {
	return fmt.Sprintf("%snamespace-%d/object-%08d", self.prefix, object%50, object)
}

func (self *resource) watch(from int64) {
	self.unseen.Store(0)
	for _, client := range self.clients {
		events := client.Watch(clientv3.WithRequireLeader(context.Background()), self.prefix, clientv3.WithPrefix(),
			clientv3.WithRev(from), clientv3.WithPrevKV(), clientv3.WithProgressNotify())
		go func() {
			for {
				self.unseen.Add(-int64(len(receive(events).Events)))
			}
		}()
	}
}

// update is a compare-and-swap. If it loses, it gets the present object and tries again.
func (self *resource) update(server, object, bytes int) {
	key, value := self.key(object), objectBytes[object:object+bytes]
	for revision := self.revisions[object].Load(); ; {
		answer := must(self.clients[server].Txn(context.Background()).
			If(clientv3.Compare(clientv3.ModRevision(key), "=", revision)).
			Then(clientv3.OpPut(key, value)).Else(clientv3.OpGet(key)).Commit())
		if answer.Succeeded {
			self.revisions[object].Store(answer.Header.Revision)
			self.unseen.Add(apiServers)
			return
		}
		revision = answer.Responses[0].GetResponseRange().Kvs[0].ModRevision
	}
}

func (self *resource) create(server, object int, lease clientv3.LeaseID) {
	key := self.key(object)
	must(self.clients[server].Txn(context.Background()).If(clientv3.Compare(clientv3.ModRevision(key), "=", 0)).
		Then(clientv3.OpPut(key, objectBytes[:smallObject], clientv3.WithLease(lease))).Commit())
}

func (self *resource) list(server int) {
	from, listed, revision := self.prefix, 0, int64(0)
	for more := true; more; {
		page := must(self.clients[server].Get(context.Background(), from, clientv3.WithLimit(pageKeys),
			clientv3.WithRange(clientv3.GetPrefixRangeEnd(self.prefix)), clientv3.WithRev(revision)))
		if revision == 0 {
			revision = page.Header.Revision
		}
		listed += len(page.Kvs)
		from, more = string(page.Kvs[len(page.Kvs)-1].Key)+"\x00", page.More
	}
	if listed != len(self.revisions) {
		log.Fatalf("%d objects were listed", listed)
	}
}

func podBytes(object int) int {
	return 2000 + object*8000/podCount
}

func (self *resource) revision() int64 {
	return must(self.clients[0].Get(context.Background(), "compact_rev_key")).Header.Revision
}

// keepUp lists the Pods in each round, and drops the history from before the previous one.
func keepUp(pods *resource, rounds <-chan int) {
	previous := pods.revision()
	for round := range rounds {
		pods.list(round % apiServers)
		must(pods.clients[0].Compact(context.Background(), previous))
		previous = pods.revision()
	}
}

func kubernetes() figures {
	pods, leases := newResource(podsPrefix, podCount), newResource(leasesPrefix, nodeCount)
	events := newResource(eventsPrefix, 0)
	eventLease := must(events.clients[0].Grant(context.Background(), eventLeaseTTL)).ID
	inParallel(podCount, func(n int) { pods.update(n%apiServers, n, podBytes(n)) })
	inParallel(nodeCount, func(n int) { leases.update(n%apiServers, n, smallObject) })
	from := pods.revision() + 1
	pods.watch(from)
	leases.watch(from)
	rounds := make(chan int)
	go keepUp(pods, rounds)

	var ended atomic.Bool
	go func() {
		random, due, places := rand.New(rand.NewPCG(1, 1)), time.Now(), make(chan struct{}, callsAtATime)
		for n := 0; !ended.Load(); n++ {
			due = due.Add(time.Duration(random.ExpFloat64() * float64(time.Second) / float64(*rate)))
			time.Sleep(time.Until(due))
			if n%roundCalls == roundCalls/2 {
				rounds <- n / roundCalls
			}
			kind, server := random.IntN(10), random.IntN(apiServers)
			pod, node := random.IntN(podCount), random.IntN(nodeCount)
			places <- struct{}{}
			go func() {
				switch {
				case kind < 5:
					leases.update(server, node, smallObject)
				case kind < 7:
					pods.update(server, pod, podBytes(pod))
				case kind < 9:
					must(pods.clients[server].Get(context.Background(), pods.key(pod)))
				default:
					events.create(server, n, eventLease)
				}
				calls.Add(1)
				<-places
			}()
		}
	}()
	return measure(func() {
		ended.Store(true)
		for pods.unseen.Load() > 0 || leases.unseen.Load() > 0 {
			time.Sleep(time.Millisecond)
		}
	})
}
