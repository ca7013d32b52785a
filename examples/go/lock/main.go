// Takes a lock again and again, and writes a key while it holds the lock.
package main

import (
	"errors"
	"fmt"
	"log"
	"time"

	"examples/connect"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

func workOnce(client *clientv3.Client, name, key string) error {
	session, err := concurrency.NewSession(client, concurrency.WithTTL(10))
	if err != nil {
		return err
	}
	defer session.Close() // revokes the lease, which releases the lock
	ctx := session.Ctx()  // ends if the lease is lost

	mutex := concurrency.NewMutex(session, name)
	if err := mutex.Lock(ctx); err != nil {
		return err
	}
	held, err := client.Txn(ctx).If(mutex.IsOwner()).Then(clientv3.OpGet(mutex.Key())).Commit()
	if err != nil || !held.Succeeded {
		return errors.Join(errors.New("lost the lock"), err)
	}
	token := held.Responses[0].GetResponseRange().Kvs[0].CreateRevision

	time.Sleep(200 * time.Millisecond) // the work, which sends the token to each other system

	write, err := client.Txn(ctx).If(mutex.IsOwner()).Then(clientv3.OpPut(key, fmt.Sprint(token))).Commit()
	if err != nil || !write.Succeeded {
		return errors.Join(errors.New("lost the lock"), err)
	}
	fmt.Println("wrote revision", write.Header.Revision, "with token", token)
	return nil
}

func main() {
	client, args := connect.FromArgs("LOCK", "KEY")
	for {
		if err := workOnce(client, args[0], args[1]); err != nil {
			log.Println("trying again after:", err)
		}
		time.Sleep(time.Second)
	}
}
