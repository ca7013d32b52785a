// Command loads plays the greedy or the modest clients of tests/interop/loads. No call is ever
// repeated, so each error is the member's.
//
//	loads PLAN
//
// It connects, says "ready", and begins with the first line that it reads. Late clients, if there
// are any, begin with the next. Greedy clients cancel their calls at the last line, but a burst gets
// burstGrace to finish. Modest clients end by themselves. Then it prints a line for each call:
//
//	ROW  KEY  BEGAN  ENDED  ERROR
//
// Tabs separate the fields. KEY is a key that only this call writes, or empty. ERROR is empty after
// a success, "cancelled" at the end of a play, and begins with "wrong:" after a false answer.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
)

const burstGrace = 20 * time.Second

var plan struct {
	Address string
	TLS     bool
	Token   string // empty if the cluster has no users
	Greedy  []*greedy
	Modest  *modest
}

var (
	start             time.Time
	running           sync.WaitGroup
	play, endPlay     = context.WithCancel(context.Background())
	bursts, endBursts = context.WithCancel(context.Background())
	keyCount          atomic.Int64

	journalLock sync.Mutex
	journal     strings.Builder
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Panic(err)
	}
	return value
}

func errorOf[T any](_ T, err error) error { return err }

func duration(seconds float64) time.Duration { return time.Duration(seconds * float64(time.Second)) }

func sleepUntil(moment time.Time) {
	select {
	case <-time.After(time.Until(moment)):
	case <-play.Done():
	}
}

func newKey(prefix string) string { return fmt.Sprintf("/once/%s%d", prefix, keyCount.Add(1)) }

// The member has made its own certificate.
var anyCertificate = &tls.Config{InsecureSkipVerify: true}

func connect(options ...grpc.DialOption) *grpc.ClientConn {
	security := insecure.NewCredentials()
	if plan.TLS {
		security = credentials.NewTLS(anyCertificate)
	}
	conn := must(grpc.NewClient("passthrough:///"+plan.Address,
		append(options, grpc.WithDisableRetry(), grpc.WithTransportCredentials(security))...))
	conn.Connect()
	for state := conn.GetState(); state != connectivity.Ready; state = conn.GetState() {
		if state == connectivity.TransientFailure {
			log.Fatal("no connection to ", plan.Address)
		}
		conn.WaitForStateChange(play, state)
	}
	return conn
}

func withToken(ctx context.Context, token string) context.Context {
	if token == "" {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, "token", token)
}

// post makes a call in JSON over HTTP/1.1. The parts of the body are not copied.
func post(ctx context.Context, client *http.Client, path string, body net.Buffers) error {
	length := 0
	for _, part := range body {
		length += len(part)
	}
	scheme := "http://"
	if plan.TLS {
		scheme = "https://"
	}
	request := must(http.NewRequestWithContext(ctx, "POST", scheme+plan.Address+"/v3/"+path, &body))
	request.ContentLength = int64(length)
	if sent, _ := metadata.FromOutgoingContext(ctx); sent != nil {
		request.Header["Authorization"] = sent.Get("token")
	}
	answer, err := client.Do(request)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(answer.Body)
		return fmt.Errorf("HTTP %d: %s", answer.StatusCode, text)
	}
	return errorOf(io.Copy(io.Discard, answer.Body))
}

// record makes one call, and notes its outcome. A deadline of 0 is none.
func record(ctx context.Context, row, key, token string, deadline float64, call func(context.Context) error) {
	ctx = withToken(ctx, token)
	if deadline > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, duration(deadline))
		defer cancel()
	}
	began := time.Since(start).Seconds()
	failure := ""
	if err := call(ctx); err != nil && errors.Is(ctx.Err(), context.Canceled) {
		failure = "cancelled"
	} else if err != nil {
		failure = strings.Join(strings.Fields(err.Error()), " ")
	}
	journalLock.Lock()
	defer journalLock.Unlock()
	fmt.Fprintf(&journal, "%s\t%s\t%.3f\t%.3f\t%s\n", row, key, began, time.Since(start).Seconds(), failure)
}

func main() {
	if err := json.Unmarshal([]byte(os.Args[1]), &plan); err != nil {
		log.Fatal(err)
	}
	for _, g := range plan.Greedy {
		g.prepare()
	}
	if plan.Modest != nil {
		plan.Modest.prepare()
	}
	fmt.Println("ready")
	input := bufio.NewReader(os.Stdin)
	must(input.ReadString('\n'))

	start = time.Now()
	var late []*greedy
	for _, g := range plan.Greedy {
		if g.Late {
			late = append(late, g)
		} else {
			g.begin()
		}
	}
	if late != nil {
		must(input.ReadString('\n'))
	}
	for _, g := range late {
		g.begin()
	}
	if plan.Modest != nil {
		plan.Modest.begin()
	} else {
		must(input.ReadString('\n'))
		endPlay()
		time.AfterFunc(burstGrace, endBursts)
	}
	running.Wait()
	fmt.Print(journal.String())
}
