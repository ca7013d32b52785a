package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"regexp"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// A journal holds what this program was told, a fact a line; gauntlet_history.py has their forms.
type journal struct {
	mutex  sync.Mutex
	file   *os.File
	out    *bufio.Writer
	calls  int
	failed map[string]int
}

func newJournal(path string) *journal {
	file, err := os.Create(path)
	if err != nil {
		panic(err)
	}
	j := &journal{file: file, out: bufio.NewWriterSize(file, 1<<16), failed: map[string]int{}}
	go func() { // for a program that is killed
		for range time.Tick(100 * time.Millisecond) {
			j.mutex.Lock()
			j.out.Flush()
			j.mutex.Unlock()
		}
	}()
	return j
}

func (j *journal) write(format string, args ...any) {
	j.mutex.Lock()
	defer j.mutex.Unlock()
	fmt.Fprintf(j.out, format+"\n", args...)
}

func (j *journal) close() {
	for text, count := range j.failed {
		j.write("failed %d %s", count, text)
	}
	j.write("calls %d", j.calls)
	j.mutex.Lock()
	defer j.mutex.Unlock()
	j.out.Flush()
	j.file.Close()
}

func sum(value []byte) string {
	return fmt.Sprintf("%d %d", len(value), crc32.ChecksumIEEE(value))
}

var numbers = regexp.MustCompile(`[0-9]+`)

func codeOf(err error) codes.Code {
	var theirs rpctypes.EtcdError
	switch {
	case errors.As(err, &theirs):
		return theirs.Code()
	case errors.Is(err, context.DeadlineExceeded):
		return codes.DeadlineExceeded
	case errors.Is(err, context.Canceled):
		return codes.Canceled
	}
	return status.Code(err)
}

// call counts a call. Its deadline passing is no failure where the caller wished for a short one.
func (j *journal) call(err error, short bool) {
	j.mutex.Lock()
	defer j.mutex.Unlock()
	j.calls++
	if err == nil {
		return
	}
	code := codeOf(err)
	if short && (code == codes.DeadlineExceeded || code == codes.Canceled) {
		j.failed["wished"]++
		return
	}
	j.failed[fmt.Sprintf("%s: %s", code, numbers.ReplaceAllString(err.Error(), "N"))]++
}

// outcome of a write: its revision, "?" where nobody can say, "!" where the server refused it.
func outcome(revision int64, err error) string {
	if err == nil {
		return fmt.Sprint(revision)
	}
	switch codeOf(err) {
	case codes.DeadlineExceeded, codes.Canceled, codes.Unavailable, codes.Unknown, codes.Internal:
		return "?"
	}
	return "!"
}
