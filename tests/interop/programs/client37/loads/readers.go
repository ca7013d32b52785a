package main

import (
	"bytes"
	"context"
	"fmt"
	"net"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
)

const (
	listedValueBytes = 1000
	watchedKeyBytes  = 1000
)

// callBytes is about what one call costs the member.
func (g *greedy) callBytes() int {
	if g.Kind == "list" || g.Kind == "sort" {
		return g.Size * listedValueBytes
	}
	return len(g.shared)
}

func (g *greedy) rangeRequest() *pb.RangeRequest {
	request := &pb.RangeRequest{Key: []byte("/" + g.Name + "/"), RangeEnd: []byte("/" + g.Name + "0"), Serializable: true}
	if g.Kind == "sort" {
		request.SortTarget, request.SortOrder = pb.RangeRequest_MOD, pb.RangeRequest_DESCEND
	}
	return request
}

// storeKeys writes what rangeRequest reads.
func (g *greedy) storeKeys() {
	conn := connect()
	defer conn.Close()
	txn := &pb.TxnRequest{}
	for number := range g.Size {
		put := putOp(fmt.Sprintf("/%s/%d", g.Name, number))
		if g.Kind == "list" {
			put.GetRequestPut().Value = bytes.Repeat([]byte("v"), listedValueBytes)
		}
		txn.Success = append(txn.Success, put)
		if len(txn.Success) == listMax || number == g.Size-1 {
			must(pb.NewKVClient(conn).Txn(withToken(play, plan.Token), txn))
			txn.Success = nil
		}
	}
}

// A client that stalls watches all writes. The others watch keys that nobody writes.
func (g *greedy) watchRequest() *pb.WatchRequest {
	create := &pb.WatchCreateRequest{Key: fmt.Appendf(nil, "%-*s", watchedKeyBytes, newKey("w"))}
	if g.Stalls != "" {
		create = &pb.WatchCreateRequest{Key: []byte("/once/"), RangeEnd: []byte("/once0")}
	}
	return &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}
}

// watch makes Size watchers on one stream, which stays open.
func (g *greedy) watch(ctx context.Context, conn *grpc.ClientConn) error {
	stream, err := conn.NewStream(ctx, &pb.Watch_ServiceDesc.Streams[0], pb.Watch_Watch_FullMethodName,
		grpc.ForceCodecV2(encoded{}))
	for sent := 0; err == nil && sent < g.Size; sent++ {
		err = stream.SendMsg(net.Buffers{must(proto.Marshal(g.watchRequest()))})
	}
	for err == nil {
		err = stream.RecvMsg(nil)
	}
	return err
}
