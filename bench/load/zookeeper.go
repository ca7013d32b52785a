package main

import (
	"log"
	"math"
)

// ZooKeeper's messages have a length before them, and are answered in order. The floor takes them too.
const (
	opCreate, opGetData, opSetData, opSync = 1, 4, 5, 9

	sessionMs      = 40000
	allPermissions = 31
	anyVersion     = math.MaxUint32
	errorOffset    = 12 // in an answer, after the IDs of request and transaction
)

type zooKeeper struct {
	*link
	waiting []chan struct{} // nil: nobody waits for this answer
	lastID  uint32
}

func newZooKeeper(link *link) *zooKeeper {
	self, space := &zooKeeper{link: link}, make([]byte, *size+1024)
	next := func() []byte { return self.read(space[:word(self.read(space[:4]))]) }
	if *protocol == "zookeeper" {
		// A new session: version, last transaction, timeout, session ID and password.
		hello := appendSized(appendWords(nil, 0, 0, 0, sessionMs, 0, 0), make([]byte, 16))
		must(self.conn.Write(appendSized(nil, hello)))
		next()
	}
	go func() {
		for {
			if code := int32(word(next()[errorOffset:])); code != 0 {
				log.Fatal("a call has failed with ", code)
			}
			self.Lock()
			if self.waiting[0] != nil {
				close(self.waiting[0])
			}
			self.waiting = self.waiting[1:]
			self.Unlock()
		}
	}()
	return self
}

func (self *zooKeeper) request(op uint32, body []byte, answered chan struct{}) {
	self.lastID++
	self.out = append(appendWords(self.out, uint32(8+len(body)), self.lastID, op), body...)
	self.waiting = append(self.waiting, answered)
}

func (self *zooKeeper) do(number int) {
	path, answered := appendSized(make([]byte, 0, *size+64), key(number)), make(chan struct{})
	self.Lock()
	switch *kind {
	case "create":
		body := appendWords(appendSized(path, value(number)), 1, allPermissions)
		self.request(opCreate, appendWords(appendSized(appendSized(body, "world"), "anyone"), 0), answered)
	case "put":
		self.request(opSetData, appendWords(appendSized(path, value(number)), anyVersion), answered)
	case "get":
		if *protocol == "zookeeper" {
			self.request(opSync, path, nil) // its strongest read, which still asks no quorum
		}
		self.request(opGetData, append(path, 0), answered)
	default:
		log.Fatal("no such kind: ", *kind)
	}
	self.flush()
	self.Unlock()
	<-answered
}
