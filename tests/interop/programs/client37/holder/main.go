// Command holder takes a lock or wins an election with etcd's own recipes.
//
//	holder ENDPOINT mutex|election NAME TTL
//
// It says "won" once the recipe returns, and exits if the recipe fails. For each line of its
// standard input it then asks the cluster whether it still holds, and says "true" or "false".
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// win returns the comparison that holds as long as the win does.
func win(session *concurrency.Session, recipe, name string) clientv3.Cmp {
	if recipe == "mutex" {
		mutex := concurrency.NewMutex(session, name)
		check(mutex.Lock(context.Background()))
		return mutex.IsOwner()
	}
	election := concurrency.NewElection(session, name)
	check(election.Campaign(context.Background(), "candidate"))
	return clientv3.Compare(clientv3.CreateRevision(election.Key()), "=", election.Rev())
}

func main() {
	ttl, err := strconv.Atoi(os.Args[4])
	check(err)
	client, err := clientv3.New(clientv3.Config{Endpoints: os.Args[1:2]})
	check(err)
	session, err := concurrency.NewSession(client, concurrency.WithTTL(ttl))
	check(err)
	holds := win(session, os.Args[2], os.Args[3])
	fmt.Println("won")
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		answer, err := client.Txn(ctx).If(holds).Commit()
		cancel()
		fmt.Println(err == nil && answer.Succeeded)
	}
}
