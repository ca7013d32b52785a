package main

import (
	"context"
	"encoding/binary"
	"log"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	watchConnections = 10
	valueBytes       = 256
)

func receive(watch clientv3.WatchChan) clientv3.WatchResponse {
	response, open := <-watch
	if !open {
		log.Fatal("a watch has ended")
	}
	return must(response, response.Err())
}

func ownCPU() time.Duration {
	var usage syscall.Rusage
	must(0, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// fanOut measures how long after a Put was due each watcher of its key has the event. No Put waits
// for the previous one, so a slow server gets the same load as a fast one.
func fanOut() figures {
	ctx := context.Background()
	watches := make([]clientv3.WatchChan, *count)
	inParallel(watchConnections, func(n int) {
		client := dial()
		for i := n; i < *count; i += watchConnections {
			watches[i] = client.Watch(ctx, "shared")
		}
	})
	writer, puts := dial(), *rate**seconds
	begin, cpuBefore := time.Now(), ownCPU()
	for i := range puts {
		due := time.Second/4 + time.Duration(i)*time.Second/time.Duration(*rate)
		value := make([]byte, valueBytes)
		binary.LittleEndian.PutUint64(value, uint64(due))
		time.AfterFunc(due, func() { must(writer.Put(ctx, "shared", string(value))) })
	}
	var responses atomic.Int64
	delays := make([][]time.Duration, *count)
	inParallel(*count, func(n int) {
		delays[n] = make([]time.Duration, 0, puts)
		for len(delays[n]) < puts {
			events := receive(watches[n]).Events
			now := time.Since(begin)
			responses.Add(1)
			for _, event := range events {
				delays[n] = append(delays[n], now-time.Duration(binary.LittleEndian.Uint64(event.Kv.Value)))
			}
		}
	})
	cpu := ownCPU() - cpuBefore
	result := percentiles(slices.Concat(delays...))
	result["events_a_response"] = float64(puts**count) / float64(responses.Load())
	result["own_cpu_ms"] = cpu.Seconds() * 1e3 / float64(puts)
	return result
}

// oneStream writes a key for which the same client has `count` watchers, and awaits all their events.
func oneStream() figures {
	ctx, client := context.Background(), dial()
	watches := make([]clientv3.WatchChan, *count)
	for i := range watches {
		watches[i] = client.Watch(ctx, "shared")
	}
	go inParallel(*callers, func(int) {
		for range *total / *callers {
			must(client.Put(ctx, "shared", string(make([]byte, valueBytes))))
		}
	})
	inParallel(*count, func(n int) {
		for events := 0; events < *total; {
			events += len(receive(watches[n]).Events)
		}
	})
	return figures{"events": float64(*total * *count)}
}

// history watches all keys from the first revision, until it has had `count` events or the time is
// up. Meanwhile another client starts watches at the newest revision and times their first event.
func history() figures {
	ctx := context.Background()
	other := dial()
	newest := must(other.Put(ctx, "other", "")).Header.Revision
	var events atomic.Int64
	go func() {
		watch := dial().Watch(ctx, "", clientv3.WithPrefix(), clientv3.WithRev(1))
		for {
			events.Add(int64(len(receive(watch).Events)))
		}
	}()
	var waits []time.Duration
	end := time.Now().Add(time.Duration(*seconds) * time.Second)
	for events.Load() < int64(*count) && time.Now().Before(end) {
		begin := time.Now()
		receive(other.Watch(ctx, "other", clientv3.WithRev(newest)))
		waits = append(waits, time.Since(begin))
		time.Sleep(5 * time.Millisecond)
	}
	result := percentiles(waits)
	result["events"] = float64(events.Load())
	return result
}
