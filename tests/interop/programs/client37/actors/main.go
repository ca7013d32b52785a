// Command actors plays the clients and the operator of a twin story, through etcd's own client
// library with its default settings. tests/interop/twin/actors.py describes its input and output.
//
//	actors PLAN
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/stats"
)

var plan struct {
	Seed                         int64
	LastEvent, Slow, Calm, Grace float64
	VictimTTL                    int
	Endpoints                    []string
	Probes                       []string
	IDs                          []uint64
	Certificates                 string
	Clients                      []*client
	Commands                     []*command
}

var (
	start   time.Time
	running sync.WaitGroup
	stopped atomic.Bool // no further call begins
	// story ends the calls that are still unanswered after the grace period.
	story, endStory = context.WithCancel(context.Background())

	journalLock sync.Mutex
	journal     strings.Builder
	requests    = map[string]int{}
	terms       = map[uint64]bool{} // in which writes were answered
	lastBad     float64             // when the latest call began that has failed or was slow
)

type rowKey struct{}

// counter counts each request on the wire, also those that the library repeats. A request that
// belongs to no call, such as a session's renewal, counts for the row that the counter names.
type counter string

func (counter) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context   { return ctx }
func (counter) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }
func (counter) HandleConn(context.Context, stats.ConnStats)                       {}

func (c counter) HandleRPC(ctx context.Context, event stats.RPCStats) {
	if end, ended := event.(*stats.End); ended {
		if attempts, kept := ctx.Value(attemptsKey{}).(*[]error); kept {
			*attempts = append(*attempts, end.Error)
		}
	}
	if _, sent := event.(*stats.OutPayload); !sent {
		return
	}
	row, named := ctx.Value(rowKey{}).(string)
	if !named {
		row = string(c)
	}
	journalLock.Lock()
	defer journalLock.Unlock()
	requests[row]++
}

// attemptsKey leads to a *[]error, which gets the result of each attempt of a unary call.
type attemptsKey struct{}

func must[T any](value T, err error) T {
	if err != nil {
		log.Panic(err)
	}
	return value
}

func errorOf[T any](_ T, err error) error { return err }

func duration(seconds float64) time.Duration { return time.Duration(seconds * float64(time.Second)) }

func sleepUntil(seconds float64) { time.Sleep(time.Until(start.Add(duration(seconds)))) }

func connect(name, user string, members []int) *clientv3.Client {
	config := clientv3.Config{Logger: zap.NewNop(),
		DialOptions: []grpc.DialOption{grpc.WithStatsHandler(counter(name + " background"))}}
	for _, member := range members {
		config.Endpoints = append(config.Endpoints, plan.Endpoints[member])
	}
	if folder := plan.Certificates; folder != "" {
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(must(os.ReadFile(folder + "/ca.crt")))
		own := must(tls.LoadX509KeyPair(folder+"/member.crt", folder+"/member.key"))
		config.TLS = &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{own}}
		config.Username, config.Password = user, user
	}
	return must(clientv3.New(config))
}

func noteBad(began float64) {
	journalLock.Lock()
	defer journalLock.Unlock()
	lastBad = max(lastBad, began)
}

func noteTerm(term uint64) {
	journalLock.Lock()
	defer journalLock.Unlock()
	terms[term] = true
}

func calmAt() float64 {
	journalLock.Lock()
	defer journalLock.Unlock()
	return max(lastBad, plan.LastEvent) + plan.Calm
}

func reportRecovery() {
	for time.Since(start).Seconds() < calmAt() {
		sleepUntil(calmAt())
	}
	fmt.Println("recovered")
}

// begin makes one call in the background, and records its outcome. A deadline of 0 is none.
func begin(row string, deadline float64, call func(context.Context) error) {
	running.Go(func() {
		ctx := context.WithValue(story, rowKey{}, row)
		if deadline > 0 {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, duration(deadline))
			defer cancel()
		}
		began := time.Since(start).Seconds()
		defer time.AfterFunc(duration(plan.Slow), func() { noteBad(began) }).Stop()
		outcome := make(chan error, 1)
		go func() { outcome <- call(ctx) }() // a lock that gives up may outlive its context
		failure := ""
		select {
		case err := <-outcome:
			if err != nil {
				noteBad(began)
				failure = strings.Join(strings.Fields(err.Error()), " ")
			}
		case <-story.Done():
			failure = "unanswered"
		}
		journalLock.Lock()
		defer journalLock.Unlock()
		fmt.Fprintf(&journal, "call\t%s\t%.3f\t%.3f\t%s\n", row, began, time.Since(start).Seconds(), failure)
	})
}

func main() {
	if err := json.Unmarshal([]byte(os.Args[1]), &plan); err != nil {
		log.Fatal(err)
	}
	for _, c := range plan.Clients {
		c.prepare()
	}
	for _, c := range plan.Commands {
		c.prepare()
	}
	var dying *victim
	if plan.VictimTTL > 0 {
		dying = newVictim()
	}
	fmt.Println("ready")
	input := bufio.NewReader(os.Stdin)
	must(input.ReadString('\n'))

	start = time.Now()
	for _, c := range plan.Clients {
		running.Go(c.play)
	}
	for _, c := range plan.Commands {
		running.Go(c.play)
	}
	if dying != nil {
		go dying.play()
	}
	go reportRecovery()
	must(input.ReadString('\n'))
	stopped.Store(true)
	time.AfterFunc(duration(plan.Grace), endStory)
	running.Wait()

	journalLock.Lock()
	fmt.Print(journal.String())
	fmt.Printf("elections\t%d\n", max(len(terms)-1, 0))
	delete(requests, "victim background")
	for row, count := range requests {
		fmt.Printf("requests\t%s\t%d\n", row, count)
	}
}
