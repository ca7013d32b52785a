package main

import (
	"bufio"
	"encoding/binary"
	"io"
	"net"
	"sync"
)

// link gathers what its callers send into as few writes as it can.
type link struct {
	sync.Mutex // of out, and of the protocol's state
	conn       net.Conn
	in         *bufio.Reader
	out        []byte
	wake       chan struct{}
}

func newLink(conn net.Conn) *link {
	self := &link{conn: conn, in: bufio.NewReaderSize(conn, 64<<10), wake: make(chan struct{}, 1)}
	go func() {
		var batch []byte
		for range self.wake {
			self.Lock()
			batch, self.out = self.out, batch[:0]
			self.Unlock()
			if len(batch) > 0 {
				must(conn.Write(batch))
			}
		}
	}()
	return self
}

// flush needs the lock. A lone caller writes by itself, so that its latency includes no handover.
func (self *link) flush() {
	if *callers == 1 {
		must(self.conn.Write(self.out))
		self.out = self.out[:0]
		return
	}
	select {
	case self.wake <- struct{}{}:
	default:
	}
}

func (self *link) read(into []byte) []byte {
	must(io.ReadFull(self.in, into))
	return into
}

func word(from []byte) uint32 { return binary.BigEndian.Uint32(from) }

func appendWords(to []byte, words ...uint32) []byte {
	for _, one := range words {
		to = binary.BigEndian.AppendUint32(to, one)
	}
	return to
}

func appendSized[T string | []byte](to []byte, text T) []byte {
	return append(appendWords(to, uint32(len(text))), text...)
}
