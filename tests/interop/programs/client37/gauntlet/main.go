// Command gauntlet loads a cluster through etcd's own client library in all the ways at once that
// applications do, and writes down what it was told. Whether that was right is found out by
// gauntlet_history.py, which holds it against the store's history.
//
//	gauntlet ENDPOINT,ENDPOINT,… NAME SEED SECONDS JOURNAL [light]
//
// All keys begin with NAME. `light` leaves out what loads the machine for seconds.
package main

import (
	"context"
	"math/rand"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// What a call may take on a busy machine, where no short deadline is wished for.
var patience = 60 * time.Second

type gauntlet struct {
	*journal
	endpoints []string
	name      string
	seed      int64
	over      context.Context // ends with the time of the load
	watches   sync.WaitGroup  // of watchers that stay until they have seen the end
	watchID   int
}

func (g *gauntlet) dial() *clientv3.Client {
	client, err := clientv3.New(clientv3.Config{
		Endpoints:   g.endpoints,
		DialTimeout: patience,
		Logger:      zap.NewNop(),
	})
	if err != nil {
		panic(err)
	}
	return client
}

func (g *gauntlet) random(stream int) *rand.Rand {
	return rand.New(rand.NewSource(g.seed*1000 + int64(stream)))
}

func patiently() (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), patience)
}

func main() {
	seed, _ := strconv.ParseInt(os.Args[3], 10, 64)
	seconds, _ := strconv.ParseFloat(os.Args[4], 64)
	over, cancel := context.WithTimeout(context.Background(), time.Duration(seconds*float64(time.Second)))
	defer cancel()
	g := &gauntlet{journal: newJournal(os.Args[5]), endpoints: strings.Split(os.Args[1], ","),
		name: os.Args[2], seed: seed, over: over}
	parts := []func(){g.busy, g.briefWatches, g.locks, g.elections, g.leases}
	if len(os.Args) == 6 {
		parts = append(parts, g.bursts, g.fragments)
	} else {
		// A light client is stopped for most of the run, while its deadlines go on. Its waiters for a
		// lock may get their turns only afterwards.
		patience += time.Duration(seconds * float64(time.Second))
	}
	for i := range connections {
		client := g.dial()
		defer client.Close()
		for n := range writersEach {
			parts = append(parts, func() { g.writer(client, i*writersEach+n) })
		}
	}
	client := g.dial()
	defer client.Close()
	g.watchAll(client)
	var load sync.WaitGroup
	for _, part := range parts {
		load.Go(func() {
			part()
		})
	}
	load.Wait()
	g.put(client, g.name+"/end", []byte("the end"), patience)
	g.watches.Wait()
	g.close()
}
