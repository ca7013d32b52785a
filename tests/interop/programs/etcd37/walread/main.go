// walread reads a write-ahead log with etcd's own code and prints what it holds, one line each:
//
//	metadata HEX
//	state TERM VOTE COMMIT
//	snapshot INDEX TERM        (each valid one)
//	entry INDEX TERM TYPE HEX-OF-DATA
//
// With "append" it first opens the log for writing, as a starting etcd does, and saves one entry.
// For "resume DIR" see resume.
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"

	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
)

func check(what string, err error) {
	if err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", what, err)
		os.Exit(1)
	}
}

func number(text string) uint64 {
	n, err := strconv.ParseUint(text, 10, 64)
	check("number", err)
	return n
}

func appendOne(logger *zap.Logger, dir string, start *walpb.Snapshot) {
	w, err := wal.Open(logger, dir, start)
	check("Open", err)
	_, state, entries, err := w.ReadAll()
	check("ReadAll for writing", err)
	last := entries[len(entries)-1]
	index := last.GetIndex() + 1
	entry := &raftpb.Entry{Term: last.Term, Index: &index, Data: []byte("by etcd")}
	check("Save", w.Save(state, []*raftpb.Entry{entry}))
	check("Close", w.Close())
}

// openAsMember opens the log at its newest snapshot and cuts a torn end off, as a starting etcd does.
func openAsMember(logger *zap.Logger, dir string) (*wal.WAL, *raftpb.HardState, *raftpb.Entry) {
	snapshots, err := wal.ValidSnapshotEntries(logger, dir)
	check("ValidSnapshotEntries", err)
	for repaired := false; ; repaired = true {
		w, err := wal.Open(logger, dir, snapshots[len(snapshots)-1])
		check("Open", err)
		_, state, entries, err := w.ReadAll()
		if !repaired && errors.Is(err, io.ErrUnexpectedEOF) {
			w.Close()
			wal.Repair(logger, dir)
			continue
		}
		check("ReadAll", err)
		return w, state, entries[len(entries)-1]
	}
}

// resume prints the last index, writes enough to begin a new segment, and starts once more.
func resume(logger *zap.Logger, dir string) {
	wal.SegmentSizeBytes = 32 << 10
	w, state, last := openAsMember(logger, dir)
	fmt.Println(last.GetIndex())
	index := last.GetIndex() + 1
	entry := &raftpb.Entry{Term: last.Term, Index: &index, Data: make([]byte, 256<<10)}
	check("Save", w.Save(state, []*raftpb.Entry{entry}))
	check("Close", w.Close())
	if _, _, last = openAsMember(logger, dir); last.GetIndex() != index {
		check("second start", errors.New("the newest entry is missing"))
	}
}

func main() {
	if len(os.Args) == 3 && os.Args[1] == "resume" {
		resume(zap.NewNop(), os.Args[2])
		return
	}
	if len(os.Args) != 5 {
		fmt.Fprintln(os.Stderr, "usage: walread read|append DIR INDEX TERM")
		os.Exit(2)
	}
	logger := zap.NewNop()
	dir := os.Args[2]
	index, term := number(os.Args[3]), number(os.Args[4])
	start := &walpb.Snapshot{Index: &index, Term: &term}
	if os.Args[1] == "append" {
		appendOne(logger, dir, start)
	}
	snapshots, err := wal.ValidSnapshotEntries(logger, dir)
	check("ValidSnapshotEntries", err)
	_, err = wal.Verify(logger, dir, start)
	check("Verify", err)
	w, err := wal.OpenForRead(logger, dir, start)
	check("OpenForRead", err)
	metadata, state, entries, err := w.ReadAll()
	check("ReadAll", err)
	fmt.Printf("metadata %x\n", metadata)
	fmt.Printf("state %d %d %d\n", state.GetTerm(), state.GetVote(), state.GetCommit())
	for _, s := range snapshots {
		fmt.Printf("snapshot %d %d\n", s.GetIndex(), s.GetTerm())
	}
	for _, e := range entries {
		fmt.Printf("entry %d %d %d %x\n", e.GetIndex(), e.GetTerm(), e.GetType(), e.GetData())
	}
}
