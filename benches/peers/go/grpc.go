package main

import (
	"context"
	"crypto/tls"
	"log"
	"net"
	"runtime"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// Fixed windows are large enough for every case, and turn off the pings that estimate the bandwidth-delay product.
const streamWindow, connectionWindow = 1 << 20, 16 << 20

var service = grpc.ServiceDesc{
	ServiceName: "bench",
	Methods:     []grpc.MethodDesc{{MethodName: "Echo", Handler: handleEcho}},
	Streams:     []grpc.StreamDesc{{StreamName: "Stream", Handler: handleStream, ServerStreams: true}},
}

func handleEcho(_ any, _ context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
	request := new(wrapperspb.BytesValue)
	return request, decode(request)
}

func handleStream(_ any, stream grpc.ServerStream) error {
	size := new(wrapperspb.Int64Value)
	err := stream.RecvMsg(size)
	for err == nil {
		err = stream.SendMsg(wrapperspb.Bytes(stamp(make([]byte, size.Value))))
	}
	return err
}

func listenGRPC(address string, config *tls.Config) int {
	listener := must(net.Listen("tcp", address))
	server := grpc.NewServer(
		grpc.Creds(credentials.NewTLS(config)),
		grpc.StaticStreamWindowSize(streamWindow),
		grpc.StaticConnWindowSize(connectionWindow),
		grpc.NumStreamWorkers(uint32(runtime.NumCPU())),
	)
	server.RegisterService(&service, nil)
	go func() { check(server.Serve(listener)) }()
	return listener.Addr().(*net.TCPAddr).Port
}

type grpcClient struct{ *grpc.ClientConn }

func dialGRPC(address string, config *tls.Config) client {
	connected := grpcClient{must(grpc.NewClient(
		"passthrough:///"+address,
		grpc.WithNoProxy(),
		grpc.WithTransportCredentials(credentials.NewTLS(config)),
		grpc.WithStaticStreamWindowSize(streamWindow),
		grpc.WithStaticConnWindowSize(connectionWindow),
	))}
	// The first call opens the connection.
	connected.echo(nil)
	return connected
}

func (c grpcClient) echo(payload []byte) {
	reply := new(wrapperspb.BytesValue)
	check(c.Invoke(context.Background(), "/bench/Echo", wrapperspb.Bytes(payload), reply))
	if len(reply.Value) != len(payload) {
		log.Fatal("the reply has the wrong size")
	}
}

func (c grpcClient) stream(size int, onMessage func([]byte) bool) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	stream := must(c.NewStream(ctx, &service.Streams[0], "/bench/Stream"))
	check(stream.SendMsg(wrapperspb.Int64(int64(size))))
	check(stream.CloseSend())
	for message, more := new(wrapperspb.BytesValue), true; more; more = onMessage(message.Value) {
		check(stream.RecvMsg(message))
	}
}
