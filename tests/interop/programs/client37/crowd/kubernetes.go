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
// connection for each resource, and watches all of its objects with their previous values. Calls
// come at random moments. Of ten, five renew a node's lease, two update a Pod, two read a Pod and
// one makes an event. Now and then a server lists all Pods in pages, and one compacts.
const (
	apiServers    = 3
	podCount      = 2000
	nodeCount     = 2000
	pageKeys      = 500
	listEvery     = 5 * time.Second
	compactEvery  = 5 * time.Second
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

func (self *resource) watch() {
	for _, client := range self.clients {
		events := client.Watch(clientv3.WithRequireLeader(context.Background()), self.prefix, clientv3.WithPrefix(),
			clientv3.WithPrevKV(), clientv3.WithProgressNotify())
		go func() {
			for {
				receive(events)
			}
		}()
	}
}

// update is a compare-and-swap, which gets the present object if it loses.
func (self *resource) update(server, object, bytes int) {
	key, value := self.key(object), objectBytes[object:object+bytes]
	answer := must(self.clients[server].Txn(context.Background()).
		If(clientv3.Compare(clientv3.ModRevision(key), "=", self.revisions[object].Load())).
		Then(clientv3.OpPut(key, value)).Else(clientv3.OpGet(key)).Commit())
	revision := answer.Header.Revision
	if !answer.Succeeded {
		revision = answer.Responses[0].GetResponseRange().Kvs[0].ModRevision
	}
	self.revisions[object].Store(revision)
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

// compactAtIntervals drops the history before its previous turn.
func compactAtIntervals(client *clientv3.Client) {
	for {
		revision := must(client.Get(context.Background(), "compact_rev_key")).Header.Revision
		time.Sleep(compactEvery)
		must(client.Compact(context.Background(), revision))
	}
}

func kubernetes() figures {
	pods, leases := newResource(podsPrefix, podCount), newResource(leasesPrefix, nodeCount)
	events := newResource(eventsPrefix, 0)
	eventLease := must(events.clients[0].Grant(context.Background(), eventLeaseTTL)).ID
	inParallel(podCount, func(n int) { pods.update(n%apiServers, n, podBytes(n)) })
	inParallel(nodeCount, func(n int) { leases.update(n%apiServers, n, smallObject) })
	for _, each := range []*resource{pods, leases, events} {
		each.watch()
	}
	go compactAtIntervals(pods.clients[0])
	go func() {
		for server := 0; ; server++ {
			time.Sleep(listEvery / 2)
			pods.list(server % apiServers)
			time.Sleep(listEvery / 2)
		}
	}()

	var ended atomic.Bool
	go func() {
		random, due, places := rand.New(rand.NewPCG(1, 1)), time.Now(), make(chan struct{}, callsAtATime)
		for n := 0; !ended.Load(); n++ {
			due = due.Add(time.Duration(random.ExpFloat64() * float64(time.Second) / float64(*rate)))
			time.Sleep(time.Until(due))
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
	return measure(func() { ended.Store(true) })
}
