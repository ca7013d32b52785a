// Campaigns for the leadership, leads for as long as it can, and then campaigns again.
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

// The leader's work goes here. It must stop as soon as ctx ends.
func lead(ctx context.Context, token int64) {
	fmt.Println("leading with token", token)
	<-ctx.Done()
	fmt.Println("no longer leading")
}

func campaign(client *clientv3.Client, name, candidate string) error {
	session, err := concurrency.NewSession(client, concurrency.WithTTL(10))
	if err != nil {
		return err
	}
	defer session.Close()                            // revokes the lease, which resigns
	ctx, cancel := context.WithCancel(session.Ctx()) // ends if the lease is lost
	defer cancel()

	election := concurrency.NewElection(session, name)
	if err := election.Campaign(ctx, candidate); err != nil {
		return err
	}
	// Campaign does not notice if our own key was deleted while we waited. Proclaim does.
	if err := election.Proclaim(ctx, candidate); err != nil {
		return err
	}
	next := clientv3.WithRev(election.Header().Revision + 1)
	go func() { // stop leading if our key is deleted, or the cluster is restored
		<-client.Watch(ctx, election.Key(), clientv3.WithFilterPut(), next)
		cancel()
	}()
	lead(ctx, election.Rev())
	return ctx.Err()
}

func main() {
	client, args := connect.FromArgs("ELECTION", "CANDIDATE")
	for {
		log.Println("campaigning again after:", campaign(client, args[0], args[1]))
		time.Sleep(time.Second)
	}
}
