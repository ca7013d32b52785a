package main

import (
	"context"
	"net"
	"sync/atomic"
)

// A TLS handshake and the opening of HTTP/2 are shorter.
const openingBytes = 4096

// A stallingConn passes so many bytes in each direction, and then none until the play ends.
type stallingConn struct {
	net.Conn
	readable, writable atomic.Int64
}

func (c *stallingConn) Read(into []byte) (int, error) {
	if c.readable.Load() <= 0 {
		<-play.Done()
		return 0, net.ErrClosed
	}
	count, err := c.Conn.Read(into)
	c.readable.Add(-int64(count))
	return count, err
}

func (c *stallingConn) Write(from []byte) (int, error) {
	count, err := c.Conn.Write(from[:min(int64(len(from)), c.writable.Load())])
	c.writable.Add(-int64(count))
	if err == nil && count < len(from) {
		<-play.Done()
		err = net.ErrClosed
	}
	return count, err
}

// dial makes a connection that stalls before the last quarter of its requests, or in its first answers.
func (g *greedy) dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil || g.Stalls == "" {
		return conn, err
	}
	stalling := &stallingConn{Conn: conn}
	stalling.readable.Store(1 << 62)
	stalling.writable.Store(1 << 62)
	if g.Stalls == "sending" {
		stalling.writable.Store(int64(openingBytes + g.Calls*len(g.shared)*3/4))
	} else {
		stalling.readable.Store(openingBytes)
	}
	return stalling, nil
}
