// Adds a word to the list in a key, and loses no word that another client adds at the same time.
package main

import (
	"context"
	"fmt"
	"log"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"examples/connect"
	clientv3 "go.etcd.io/etcd/client/v3"
)

func tryToAdd(client *clientv3.Client, key, word string) (bool, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	read, err := client.Get(ctx, key)
	if err != nil {
		return false, err
	}
	var words []string
	var revision int64 // 0 if the key does not exist
	if len(read.Kvs) > 0 {
		words, revision = strings.Fields(string(read.Kvs[0].Value)), read.Kvs[0].ModRevision
	}
	if slices.Contains(words, word) { // a try that seemed to fail may have been applied
		return true, nil
	}
	swap, err := client.Txn(ctx).
		If(clientv3.Compare(clientv3.ModRevision(key), "=", revision)).
		Then(clientv3.OpPut(key, strings.Join(append(words, word), " "))).
		Commit()
	return err == nil && swap.Succeeded, err
}

func main() {
	client, args := connect.FromArgs("KEY", "WORD")
	for {
		added, err := tryToAdd(client, args[0], args[1])
		if added {
			fmt.Println("added", args[1])
			return
		}
		if err != nil {
			log.Println("trying again after:", err)
		}
		time.Sleep(rand.N(200 * time.Millisecond))
	}
}
