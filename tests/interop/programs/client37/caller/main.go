// Command caller makes calls through etcd's own client library, with its default settings and a
// timeout of five seconds. It keeps a steady rate whatever becomes of the calls, so a member that
// holds calls back does not get fewer of them.
//
//	caller ENDPOINT,ENDPOINT,… put|get|both CALLS_A_SECOND
//
// It says "ready" and calls until its standard input ends. Then it prints a line for each call:
// put or get, when it began and ended in seconds of the wall clock, and its error if it has one.
package main

import (
	"bufio"
	"context"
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

const timeout = 5 * time.Second

type call struct {
	kind         string
	began, ended time.Time
	err          error
}

func (c *call) run(client *clientv3.Client) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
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
		running.Add(1)
		go func() {
			defer running.Done()
			c.run(client)
		}()
	}
}

func seconds(t time.Time) float64 {
	return float64(t.UnixMicro()) / 1e6
}

func main() {
	if len(os.Args) != 4 {
		log.Fatal("usage: caller ENDPOINT,ENDPOINT,… put|get|both CALLS_A_SECOND")
	}
	kinds := []string{os.Args[2]}
	if os.Args[2] == "both" {
		kinds = []string{"put", "get"}
	}
	rate, err := strconv.Atoi(os.Args[3])
	if err != nil || rate <= 0 {
		log.Fatal("not a rate: ", os.Args[3])
	}
	client, err := clientv3.New(clientv3.Config{Endpoints: strings.Split(os.Args[1], ","), Logger: zap.NewNop()})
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
