// Command caller makes calls through etcd's own client library, with its default settings.
// It keeps a steady rate whatever becomes of the calls, so a member that
// holds calls back does not get fewer of them.
//
//	caller [-cacert FILE -identity NAME] [-user NAME:PASSWORD] [-timeout 5s] ENDPOINT,ENDPOINT,… put|get|both CALLS_A_SECOND
//
// It says "ready" and calls until its standard input ends. Then it prints a line for each call:
// put or get, when it began and ended in seconds of the wall clock, and its error if it has one.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

var (
	cacert   = flag.String("cacert", "", "use TLS, and trust this authority")
	identity = flag.String("identity", "", "show the certificate NAME.crt, with the key NAME.key")
	user     = flag.String("user", "", "log in with NAME:PASSWORD")
	timeout  = flag.Duration("timeout", 5*time.Second, "of each call")
)

type call struct {
	kind         string
	began, ended time.Time
	err          error
}

func (c *call) run(client *clientv3.Client) {
	ctx, cancel := context.WithTimeout(context.Background(), *timeout)
	defer cancel()
	c.began = time.Now()
	if c.kind == "put" {
		_, c.err = client.Put(ctx, "caller", "value")
	} else {
		_, c.err = client.Get(ctx, "caller")
	}
	c.ended = time.Now()
}

func callUntil(end <-chan struct{}, client *clientv3.Client, kinds []string, period time.Duration) []*call {
	var calls []*call
	var running sync.WaitGroup
	defer running.Wait()
	for due := time.Now(); ; due = due.Add(period) {
		select {
		case <-end:
			return calls
		case <-time.After(time.Until(due)):
		}
		c := &call{kind: kinds[len(calls)%len(kinds)]}
		calls = append(calls, c)
		running.Go(func() {
			c.run(client)
		})
	}
}

func seconds(t time.Time) float64 {
	return float64(t.UnixMicro()) / 1e6
}

func tlsConfig() *tls.Config {
	if *cacert == "" {
		return nil
	}
	roots := x509.NewCertPool()
	if text, err := os.ReadFile(*cacert); err != nil || !roots.AppendCertsFromPEM(text) {
		log.Fatal("no authority in ", *cacert)
	}
	own, err := tls.LoadX509KeyPair(*identity+".crt", *identity+".key")
	if err != nil {
		log.Fatal(err)
	}
	return &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{own}}
}

func connect(endpoints string) (*clientv3.Client, error) {
	name, password, _ := strings.Cut(*user, ":")
	return clientv3.New(clientv3.Config{Endpoints: strings.Split(endpoints, ","), TLS: tlsConfig(),
		Username: name, Password: password, Logger: zap.NewNop()})
}

func main() {
	flag.Parse()
	if flag.NArg() != 3 {
		log.Fatal("usage: caller [FLAG…] ENDPOINT,ENDPOINT,… put|get|both CALLS_A_SECOND")
	}
	kinds := []string{flag.Arg(1)}
	if flag.Arg(1) == "both" {
		kinds = []string{"put", "get"}
	}
	rate, err := strconv.Atoi(flag.Arg(2))
	if err != nil || rate <= 0 {
		log.Fatal("not a rate: ", flag.Arg(2))
	}
	client, err := connect(flag.Arg(0))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	end := make(chan struct{})
	go func() {
		io.Copy(io.Discard, os.Stdin)
		close(end)
	}()
	fmt.Println("ready")
	out := bufio.NewWriter(os.Stdout)
	defer out.Flush()
	for _, c := range callUntil(end, client, kinds, time.Second/time.Duration(rate)) {
		failure := ""
		if c.err != nil {
			failure = strconv.Quote(c.err.Error())
		}
		fmt.Fprintf(out, "%s %.6f %.6f %s\n", c.kind, seconds(c.began), seconds(c.ended), failure)
	}
}
