// A model of a long or narrow link: it delays the bytes between members, and may limit their rate.

package main

import (
	"net"
	"strings"
	"time"
)

func (c *cluster) relay(fromURL, toURL string) {
	listener := must(net.Listen("tcp", strings.TrimPrefix(fromURL, "http://")))
	go func() {
		for {
			near := must(listener.Accept())
			if far, err := net.Dial("tcp", strings.TrimPrefix(toURL, "http://")); err != nil {
				near.Close()
			} else {
				go c.carry(near, far)
				go c.carry(far, near)
			}
		}
	}()
}

func (c *cluster) carry(from, to net.Conn) {
	type parcel struct {
		due  time.Time
		data []byte
	}
	way := make(chan parcel, 512)
	go func() {
		for p := range way {
			sleepUntil(p.due)
			if _, err := to.Write(p.data); err != nil {
				from.Close()
			}
		}
		to.Close()
	}()
	defer close(way)
	var free time.Time // when the link has carried all that was read
	for buffer := make([]byte, 64<<10); ; {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		if mbs := c.linkMBs; mbs > 0 {
			if time.Since(free) > 20*time.Millisecond { // less may be a late timer
				free = time.Now()
			}
			free = free.Add(seconds(float64(n) / mbs / 1e6))
			sleepUntil(free)
		}
		way <- parcel{time.Now().Add(seconds(c.rttMs / 2e3)), append([]byte(nil), buffer[:n]...)}
	}
}
