// Ways to make calls, and the record of how they went.

package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

// The times include those of the calls that failed.
type tally struct {
	sync.Mutex
	ms           []float64
	good, failed int
	errors       map[string]int
}

func (t *tally) time(call func() error) {
	begin := time.Now()
	err := call()
	t.Lock()
	defer t.Unlock()
	t.ms = append(t.ms, since(begin)*1e3)
	if err == nil {
		t.good++
		return
	}
	if t.failed++; t.errors == nil {
		t.errors = map[string]int{}
	}
	t.errors[err.Error()[max(0, len(err.Error())-28):]]++
}

func (t *tally) at(percent float64) float64 {
	if len(t.ms) == 0 {
		return 0
	}
	slices.Sort(t.ms)
	return t.ms[int(float64(len(t.ms)-1)*percent/100)]
}

func (t *tally) String() string {
	text := fmt.Sprintf("%d good, p50 %.1f p99 %.0f max %.0f ms", t.good, t.at(50), t.at(99), t.at(100))
	if t.failed > 0 {
		text += fmt.Sprintf(", %d FAILED %v", t.failed, t.errors)
	}
	return text
}

// Calls come at random moments, whether or not earlier ones have been answered.
func (t *tally) offer(ctx context.Context, rate float64, call func() error) func() {
	return func() {
		var all sync.WaitGroup
		for due := time.Now(); ctx.Err() == nil; time.Sleep(time.Until(due)) {
			all.Go(func() { t.time(call) })
			due = due.Add(seconds(rand.ExpFloat64() / rate))
		}
		all.Wait()
	}
}

func (t *tally) callers(ctx context.Context, count int, call func() error) func() {
	return func() {
		together(slices.Repeat([]func(){func() {
			for ctx.Err() == nil {
				t.time(call)
			}
		}}, count)...)
	}
}

func inTurn(count int, pauseMs float64, call func() error) *tally {
	t := new(tally)
	for range count {
		t.time(call)
		time.Sleep(seconds(pauseMs / 1e3))
	}
	return t
}
