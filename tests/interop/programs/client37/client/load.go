package main

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/metadata"
)

// What busy clients do, all of it on one connection: none of it may fail.

// each runs one call at a time in so many goroutines, for so long, and fails with the first error.
func each(goroutines int, long time.Duration, call func(n, i int) error) int64 {
	var first atomic.Value
	var count atomic.Int64
	var all sync.WaitGroup
	end := time.Now().Add(long)
	for n := range goroutines {
		all.Go(func() {
			for i := 0; time.Now().Before(end) && first.Load() == nil; i++ {
				if err := call(n, i); err != nil {
					first.CompareAndSwap(nil, fmt.Sprintf("call %d of %d: %v", i, n, err))
				}
				count.Add(1)
			}
		})
	}
	all.Wait()
	if text := first.Load(); text != nil {
		fail("%s", text)
	}
	return count.Load()
}

// The library pings with almost every answer while it estimates the bandwidth.
func busy(s *setting) {
	client := s.dial()
	defer client.Close()
	count := each(4, time.Duration(s.seconds)*time.Second, func(n, i int) error {
		ctx, cancel := soon()
		defer cancel()
		key := fmt.Sprintf("busy/%d/%d", n, i%10)
		if _, err := client.Put(ctx, key, key); err != nil {
			return err
		}
		_, err := client.Get(ctx, key)
		return err
	})
	fmt.Println("puts and gets:", count)
}

// puts keeps one Put of 256 bytes outstanding for each of the clients. bench/clients.py reads the count.
func puts(s *setting) {
	client := s.dial()
	defer client.Close()
	value := string(bytes.Repeat([]byte("v"), 256))
	count := each(s.clients, time.Duration(s.seconds)*time.Second, func(n, i int) error {
		ctx, cancel := soon()
		defer cancel()
		_, err := client.Put(ctx, fmt.Sprintf("puts/%d/%d", n, i%10), value)
		return err
	})
	fmt.Println("puts:", count)
}

// atOnce runs n calls at the same moment.
func atOnce(n int, what string, call func(ctx context.Context, i int) error) {
	var first atomic.Value
	var failed atomic.Int64
	var all sync.WaitGroup
	ctx, cancel := context.WithTimeout(context.Background(), 60*time.Second)
	defer cancel()
	for i := range n {
		all.Go(func() {
			if err := call(ctx, i); err != nil {
				first.CompareAndSwap(nil, err.Error())
				failed.Add(1)
			}
		})
	}
	all.Wait()
	if failed.Load() > 0 {
		fail("%s: %d of %d failed: %s", what, failed.Load(), n, first.Load())
	}
}

func burst(s *setting) {
	client := s.dial()
	defer client.Close()
	large := string(bytes.Repeat([]byte("v"), 1000000))
	atOnce(100, "puts of 1 MB", func(ctx context.Context, i int) error {
		_, err := client.Put(ctx, fmt.Sprintf("burst/%d", i%10), large)
		return err
	})
	atOnce(2000, "puts of 60 KB", func(ctx context.Context, i int) error {
		_, err := client.Put(ctx, fmt.Sprintf("burst/%d", i%10), large[:60000])
		return err
	})
	_, err := client.Put(context.Background(), "burst/list", large[:30000])
	must(err, "put")
	atOnce(5000, "gets of 30 KB and puts", func(ctx context.Context, i int) error {
		if i%10 == 0 {
			_, err := client.Put(ctx, fmt.Sprintf("burst/small/%d", i), "v")
			return err
		}
		_, err := client.Get(ctx, "burst/list")
		return err
	})
}

// Watches that are opened and cancelled as fast as that goes, each on a stream of its own.
func fickle(s *setting) {
	client := s.dial()
	defer client.Close()
	count := each(64, time.Duration(s.seconds)*time.Second, func(n, i int) error {
		// Each context of its own metadata gets a stream of its own.
		ctx, cancel := context.WithCancel(metadata.AppendToOutgoingContext(context.Background(),
			"fickle", fmt.Sprintf("%d-%d", n, i)))
		created := client.Watch(ctx, "fickle", clientv3.WithCreatedNotify())
		answer, ok := <-created
		cancel()
		if !ok || answer.Err() != nil {
			return fmt.Errorf("watch: %v", answer.Err())
		}
		return nil
	})
	fmt.Println("watches:", count)
}

// Events of any size follow each other on one stream.
func sizes(s *setting) {
	client := s.dial()
	defer client.Close()
	ctx, cancel := soon()
	defer cancel()
	events := client.Watch(ctx, "sizes")
	value := string(bytes.Repeat([]byte("v"), 1500000))
	for _, size := range []int{500000, 600000, 1, 1400000, 30000, 60000, 1500000, 700000, 65000} {
		_, err := client.Put(ctx, "sizes", value[:size])
		must(err, "put")
		answer := <-events
		must(answer.Err(), "watch")
		expect(len(answer.Events), 1, "events")
		expect(len(answer.Events[0].Kv.Value), size, "value")
	}
}
