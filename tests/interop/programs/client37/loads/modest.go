package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync/atomic"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

const (
	firstCallAt    = 0.5 // the greedy clients have begun by then
	callsEvery     = 0.25
	leaseTTL       = 3600
	largerPutBytes = 5000
)

// Modest clients begin their calls on time, whatever has become of earlier ones. Each kind of call
// has its own connection.
type modest struct {
	Seconds, Deadline float64
	RoleChanges       []float64 // when the operator adds a role
	RootToken         string

	kinds    []kind
	operator pb.AuthClient
	written  atomic.Pointer[string] // the key of the latest acknowledged put
}

type kind struct {
	row    string
	writes bool
	call   func(ctx context.Context, key string) error
}

func (m *modest) putter(size int) func(context.Context, string) error {
	kv := pb.NewKVClient(connect())
	return func(ctx context.Context, key string) error {
		_, err := kv.Put(ctx, &pb.PutRequest{Key: []byte(key), Value: bytes.Repeat([]byte("v"), size)})
		if err == nil {
			m.written.Store(&key)
		}
		return err
	}
}

func (m *modest) getter() func(context.Context, string) error {
	kv := pb.NewKVClient(connect())
	return func(ctx context.Context, _ string) error {
		key := *m.written.Load()
		answer, err := kv.Range(ctx, &pb.RangeRequest{Key: []byte(key)})
		if err == nil && len(answer.Kvs) != 1 {
			return errors.New("wrong: a read misses " + key)
		}
		return err
	}
}

func renewer() func(context.Context, string) error {
	leases := pb.NewLeaseClient(connect())
	id := must(leases.LeaseGrant(withToken(play, plan.Token), &pb.LeaseGrantRequest{TTL: leaseTTL})).ID
	return func(ctx context.Context, _ string) error {
		stream, err := leases.LeaseKeepAlive(ctx)
		if err != nil {
			return err
		}
		_ = stream.Send(&pb.LeaseKeepAliveRequest{ID: id}) // Recv reports its error
		answer, err := stream.Recv()
		if err == nil && answer.TTL <= 0 {
			return errors.New("wrong: a live lease is called gone")
		}
		return err
	}
}

func jsonPutter(size int) func(context.Context, string) error {
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: anyCertificate}}
	return func(ctx context.Context, key string) error {
		body := must(json.Marshal(map[string][]byte{"key": []byte(key), "value": bytes.Repeat([]byte("v"), size)}))
		return post(ctx, client, "kv/put", net.Buffers{body})
	}
}

func (m *modest) prepare() {
	put := m.putter(1)
	if err := put(withToken(play, plan.Token), "/first"); err != nil {
		panic(err)
	}
	m.kinds = []kind{
		{"get", false, m.getter()},
		{"renew", false, renewer()},
		{"put", true, put},
		{"put-5k", true, m.putter(largerPutBytes)},
		{"json-put-5k", true, jsonPutter(largerPutBytes)},
	}
	m.operator = pb.NewAuthClient(connect())
}

func (m *modest) beginAt(seconds float64, row, key, token string, call func(context.Context) error) {
	running.Go(func() {
		sleepUntil(start.Add(duration(seconds)))
		record(play, row, key, token, m.Deadline, call)
	})
}

func (m *modest) begin() {
	for turn := firstCallAt; turn < m.Seconds; turn += callsEvery {
		for place, k := range m.kinds {
			key := ""
			if k.writes {
				key = newKey("m")
			}
			m.beginAt(turn+callsEvery*float64(place)/float64(len(m.kinds)), k.row, key, plan.Token,
				func(ctx context.Context) error { return k.call(ctx, key) })
		}
	}
	for number, at := range m.RoleChanges {
		m.beginAt(at, "add-role", "", m.RootToken, func(ctx context.Context) error {
			return errorOf(m.operator.RoleAdd(ctx, &pb.AuthRoleAddRequest{Name: fmt.Sprint("role", number)}))
		})
	}
}
