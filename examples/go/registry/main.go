// Keeps an instance's address in a key for as long as this program runs.
package main

import (
	"context"
	"fmt"
	"log"
	"time"

	"examples/connect"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

// Returns when the key may be gone: it was deleted, the lease was lost, or the cluster was restored.
func register(session *concurrency.Session, key, address string) error {
	ctx, cancel := context.WithCancel(session.Ctx())
	defer cancel()
	client := session.Client()
	put, err := client.Put(ctx, key, address, clientv3.WithLease(session.Lease()))
	if err != nil {
		return err
	}
	fmt.Println("registered", key)
	response := <-client.Watch(ctx, key, clientv3.WithFilterPut(), clientv3.WithRev(put.Header.Revision+1))
	return response.Err()
}

func main() {
	client, args := connect.FromArgs("PREFIX", "ADDRESS")
	var session *concurrency.Session
	for {
		var err error
		if session == nil || session.Ctx().Err() != nil {
			session, err = concurrency.NewSession(client, concurrency.WithTTL(10))
		}
		if err == nil {
			err = register(session, args[0]+args[1], args[1])
		}
		log.Println("registering again after:", err)
		time.Sleep(time.Second)
	}
}
