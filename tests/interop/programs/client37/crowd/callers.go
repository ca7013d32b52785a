package main

import (
	"strconv"
	"strings"
	"sync/atomic"
	"time"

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
