// Package connect makes the client that all these examples use.
package connect

import (
	"log"
	"os"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// FromArgs returns a client for the endpoints in the first argument, and the other arguments.
func FromArgs(usage ...string) (*clientv3.Client, []string) {
	if len(os.Args) != 2+len(usage) {
		log.Fatalf("usage: %s ENDPOINT,ENDPOINT,... %s", os.Args[0], strings.Join(usage, " "))
	}
	client, err := clientv3.New(clientv3.Config{
		Endpoints: strings.Split(os.Args[1], ","),
		// Without these pings, the client would wait for ever for a member that hangs.
		DialKeepAliveTime:    10 * time.Second,
		DialKeepAliveTimeout: 3 * time.Second,
	})
	if err != nil {
		log.Fatal(err)
	}
	return client, os.Args[2:]
}
