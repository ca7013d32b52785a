package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

// A client that repeats its calls keeps below both rates, or one whose calls are refused at once
// would take a whole processor.
const (
	bytesPerSecond = 40e6
	callsPerSecond = 2000
)

const listMax = 128 // the default of --max-txn-ops

// A greedy client is a Greedy of plan.py. It encodes its request once, and only the key varies.
type greedy struct {
	Name, Kind               string
	Size, Connections, Calls int
	Deadline                 float64
	JSON, Login, Repeats     bool
	Late                     bool
	Stalls                   string

	senders  []func(context.Context, net.Buffers) error // one for each connection
	shared   []byte                                     // the end of every request
	repeated atomic.Int64
}

// encoded is a codec that sends net.Buffers as they are, and ignores the answer.
type encoded struct{}

func (encoded) Name() string                         { return "proto" }
func (encoded) Unmarshal(mem.BufferSlice, any) error { return nil }

func (encoded) Marshal(message any) (parts mem.BufferSlice, _ error) {
	for _, part := range message.(net.Buffers) {
		parts = append(parts, mem.SliceBuffer(part))
	}
	return parts, nil
}

func putOp(key string) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(key)}}}
}

func comparisons(count int) *pb.TxnRequest {
	return &pb.TxnRequest{Compare: slices.Repeat([]*pb.Compare{{Key: []byte("/")}}, count)}
}

// nested has about so many comparisons, and no list that is too long by itself.
func nested(count int) *pb.TxnRequest {
	if count <= listMax {
		return comparisons(count)
	}
	parts := min(count/listMax+1, listMax/2)
	part := &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: nested(count / parts)}}
	return &pb.TxnRequest{Success: slices.Repeat([]*pb.RequestOp{part}, parts)}
}

func (g *greedy) sharedPart() proto.Message {
	switch g.Kind {
	case "put":
		return &pb.PutRequest{Value: bytes.Repeat([]byte("v"), g.Size)}
	case "txn":
		txn := &pb.TxnRequest{}
		for i := range g.Size - 1 {
			txn.Success = append(txn.Success, putOp(fmt.Sprintf("/%x", i)))
		}
		return txn
	case "oversized":
		return comparisons(g.Size)
	case "nested":
		return nested(g.Size)
	case "list", "sort":
		return g.rangeRequest()
	case "watch":
		return g.watchRequest()
	}
	panic(g.Kind)
}

// request returns the key that only this request writes, and its bytes. Protobuf merges messages
// that follow each other.
func (g *greedy) request() (string, net.Buffers) {
	key := newKey("g")
	quoted := must(json.Marshal([]byte(key)))
	var own []byte
	switch {
	case g.Kind == "put" && g.JSON:
		own = fmt.Appendf(nil, `{"key":%s,`, quoted)
		return key, net.Buffers{own, g.shared[1:]}
	case g.Kind == "txn" && g.JSON:
		own = fmt.Appendf(nil, `{"success":[{"requestPut":{"key":%s}},`, quoted)
		return key, net.Buffers{own, g.shared[bytes.IndexByte(g.shared, '[')+1:]}
	case g.Kind == "put":
		own = must(proto.Marshal(&pb.PutRequest{Key: []byte(key)}))
	case g.Kind == "txn":
		own = must(proto.Marshal(&pb.TxnRequest{Success: []*pb.RequestOp{putOp(key)}}))
	default:
		return "", net.Buffers{g.shared}
	}
	return key, net.Buffers{own, g.shared}
}

func (g *greedy) newSender() func(context.Context, net.Buffers) error {
	path, method := "kv/txn", pb.KV_Txn_FullMethodName
	switch g.Kind {
	case "put":
		path, method = "kv/put", pb.KV_Put_FullMethodName
	case "list", "sort":
		path, method = "kv/range", pb.KV_Range_FullMethodName
	}
	if g.JSON {
		client := &http.Client{Transport: &http.Transport{TLSClientConfig: anyCertificate,
			DialContext: func(ctx context.Context, _, address string) (net.Conn, error) { return g.dial(ctx, address) }}}
		return func(ctx context.Context, body net.Buffers) error { return post(ctx, client, path, body) }
	}
	conn := connect(grpc.WithContextDialer(g.dial))
	if g.Kind == "watch" {
		return func(ctx context.Context, _ net.Buffers) error { return g.watch(ctx, conn) }
	}
	return func(ctx context.Context, message net.Buffers) error {
		return conn.Invoke(ctx, method, message, nil, grpc.ForceCodecV2(encoded{}), grpc.MaxCallRecvMsgSize(math.MaxInt32))
	}
}

func (g *greedy) prepare() {
	if g.Kind == "list" || g.Kind == "sort" {
		g.storeKeys()
	}
	if g.JSON {
		var compact bytes.Buffer // protojson adds blanks at random
		if err := json.Compact(&compact, must(protojson.Marshal(g.sharedPart()))); err != nil {
			panic(err)
		}
		g.shared = compact.Bytes()
	} else {
		g.shared = must(proto.Marshal(g.sharedPart()))
	}
	for range g.Connections {
		g.senders = append(g.senders, g.newSender())
	}
}

func (g *greedy) begin() {
	token := ""
	if g.Login {
		token = plan.Token
	}
	lifetime := bursts
	if g.Repeats {
		lifetime = play
	}
	pause := duration(max(float64(g.callBytes())/bytesPerSecond, 1.0/callsPerSecond))
	first := time.Now()
	for _, send := range slices.Repeat(g.senders, g.Calls) {
		running.Go(func() {
			for play.Err() == nil {
				key, request := g.request()
				record(lifetime, g.Name, key, token, g.Deadline, func(ctx context.Context) error { return send(ctx, request) })
				if !g.Repeats {
					return
				}
				sleepUntil(first.Add(time.Duration(g.repeated.Add(1)) * pause))
			}
		})
	}
}
