// Command crowd loads members with many watchers, connections or callers, for the benchmarks. It
// prints its figures as one line of JSON, and keeps its connections until its standard input ends.
//
//	crowd -endpoint HOST:PORT[,…] [FLAG…] fan-out|one-stream|history|hold|storm|kubernetes
package main

import (
	"crypto/tls"
	"encoding/json"
	"flag"
	"io"
	"log"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

var (
	endpoint = flag.String("endpoint", "", "the member's HOST:PORT; for kubernetes a list")
	pids     = flag.String("pids", "", "the members whose CPU is measured by kubernetes")
	identity = flag.String("identity", "", "use TLS, with the files IDENTITY.crt and IDENTITY.key")
	count    = flag.Int("count", 10000, "watchers, revisions or connections")
	callers  = flag.Int("callers", 50, "calls at once")
	rate     = flag.Int("rate", 10, "Puts a second; for kubernetes, calls")
	total    = flag.Int("total", 500, "Puts of one-stream, a multiple of the callers")
	seconds  = flag.Int("seconds", 5, "how long the load lasts")
)

type figures map[string]float64

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// The member's certificate is not verified, because this program shares the cores with the member.
// The curve is fixed, so that all servers do the same work.
var tlsConfig = sync.OnceValue(func() *tls.Config {
	if *identity == "" {
		return nil
	}
	return &tls.Config{
		Certificates:       []tls.Certificate{must(tls.LoadX509KeyPair(*identity+".crt", *identity+".key"))},
		CurvePreferences:   []tls.CurveID{tls.X25519},
		NextProtos:         []string{"h2"},
		InsecureSkipVerify: true,
	}
})

func dial() *clientv3.Client {
	return dialNumber(0)
}

// dialNumber connects to one member. The members take turns.
func dialNumber(n int) *clientv3.Client {
	all := strings.Split(*endpoint, ",")
	one := []string{all[n%len(all)]}
	return must(clientv3.New(clientv3.Config{Endpoints: one, TLS: tlsConfig(), Logger: zap.NewNop()}))
}

func inParallel(goroutines int, work func(n int)) {
	var all sync.WaitGroup
	for n := range goroutines {
		all.Go(func() { work(n) })
	}
	all.Wait()
}

func percentiles(times []time.Duration) figures {
	slices.Sort(times)
	at := func(percent int) float64 { return times[(len(times)-1)*percent/100].Seconds() * 1e3 }
	return figures{"p50_ms": at(50), "p99_ms": at(99), "max_ms": at(100)}
}

func main() {
	flag.Parse()
	loads := map[string]func() figures{"fan-out": fanOut, "history": history, "hold": hold,
		"storm": storm, "kubernetes": kubernetes, "one-stream": oneStream}
	load := loads[flag.Arg(0)]
	if load == nil || *endpoint == "" {
		log.Fatal("usage: crowd -endpoint HOST:PORT [FLAG…] fan-out|one-stream|history|hold|storm|kubernetes")
	}
	time.AfterFunc(5*time.Minute, func() { log.Fatal("timed out") })
	must(os.Stdout.Write(append(must(json.Marshal(load())), '\n')))
	must(io.Copy(io.Discard, os.Stdin))
}
