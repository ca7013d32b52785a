// Keeps a copy of the keys below a prefix, and prints it after each change.
package main

import (
	"context"
	"fmt"
	"log"
	"time"

	"examples/connect"
	clientv3 "go.etcd.io/etcd/client/v3"
)

func follow(client *clientv3.Client, prefix string) error {
	// If the member loses its leader, the watch ends instead of going silent.
	ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(context.Background()))
	defer cancel()
	list, err := client.Get(ctx, prefix, clientv3.WithPrefix())
	if err != nil {
		return err
	}
	config := map[string]string{}
	for _, kv := range list.Kvs {
		config[string(kv.Key)] = string(kv.Value)
	}
	fmt.Println(config)

	next := clientv3.WithRev(list.Header.Revision + 1)
	for response := range client.Watch(ctx, prefix, clientv3.WithPrefix(), next) {
		if response.Err() != nil {
			return response.Err()
		}
		for _, event := range response.Events {
			if event.Type == clientv3.EventTypeDelete {
				delete(config, string(event.Kv.Key))
			} else {
				config[string(event.Kv.Key)] = string(event.Kv.Value)
			}
		}
		fmt.Println(config)
	}
	return ctx.Err()
}

func main() {
	client, args := connect.FromArgs("PREFIX")
	for {
		log.Println("reading all keys again after:", follow(client, args[0]))
		time.Sleep(time.Second)
	}
}
