package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sys/unix"
)

const warmUp = time.Second

var calls atomic.Int64 // that were answered

// membersCPU reads the members' CPU clocks, whose ids clock_getcpuclockid(3) derives in this way.
func membersCPU() (sum time.Duration) {
	for pid := range strings.SplitSeq(*pids, ",") {
		var spent unix.Timespec
		must(0, unix.ClockGettime(int32(^must(strconv.Atoi(pid))<<3|2), &spent))
		sum += time.Duration(spent.Nano())
	}
	return sum
}

// measure watches a load that is running. The work that `end` waits for is counted too.
func measure(end func()) figures {
	time.Sleep(warmUp)
	begin, cpuBefore, callsBefore := time.Now(), membersCPU(), calls.Load()
	time.Sleep(time.Duration(*seconds) * time.Second)
	end()
	made := float64(calls.Load() - callsBefore)
	return figures{"cpu_us": float64((membersCPU() - cpuBefore).Microseconds()) / made,
		"per_second": made / time.Since(begin).Seconds()}
}

// oneAtATime spreads the callers over `count` connections. Each waits for one call at a time.
func oneAtATime(call func(client *clientv3.Client, key string)) figures {
	clients := make([]*clientv3.Client, *count)
	inParallel(*count, func(n int) { clients[n] = dialNumber(n) })
	var ended atomic.Bool
	go inParallel(*callers, func(n int) {
		random := rand.New(rand.NewPCG(1, uint64(n)))
		for !ended.Load() {
			call(clients[n%*count], fmt.Sprintf("k%015d", random.IntN(*keys)))
			calls.Add(1)
		}
	})
	return measure(func() { ended.Store(true) })
}

func puts() figures {
	value := strings.Repeat("v", valueBytes)
	return oneAtATime(func(client *clientv3.Client, key string) { must(client.Put(context.Background(), key, value)) })
}

func gets() figures {
	return oneAtATime(func(client *clientv3.Client, key string) {
		_ = must(client.Get(context.Background(), key)).Kvs[0]
	})
}
