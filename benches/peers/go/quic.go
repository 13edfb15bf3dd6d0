package main

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"io"
	"log"
	"net"
	"time"

	"github.com/quic-go/quic-go"
)

var quicConfig = &quic.Config{
	InitialPacketSize:              1350,
	DisablePathMTUDiscovery:        true,
	InitialStreamReceiveWindow:     6 << 20,
	InitialConnectionReceiveWindow: 15 << 20,
	KeepAlivePeriod:                10 * time.Second,
}

// listenQUIC answers each stream, which begins with a size, with messages of that size until the client cancels it.
func listenQUIC(address string, config *tls.Config) int {
	config.NextProtos = []string{"bench"}
	listener := must(quic.ListenAddr(address, config, quicConfig))
	go func() {
		connection := must(listener.Accept(context.Background()))
		for {
			stream, err := connection.AcceptStream(context.Background())
			if err != nil {
				return
			}
			var size uint32
			err = binary.Read(stream, binary.LittleEndian, &size)
			for message := make([]byte, size); err == nil; {
				_, err = stream.Write(stamp(message))
			}
			stream.CancelRead(0)
		}
	}()
	return listener.Addr().(*net.UDPAddr).Port
}

type quicClient struct{ *quic.Conn }

func dialQUIC(address string, config *tls.Config) client {
	config.NextProtos = []string{"bench"}
	return quicClient{must(quic.DialAddr(context.Background(), address, config, quicConfig))}
}

func (quicClient) echo([]byte) { log.Fatal("quic-go has only streams") }

func (c quicClient) stream(size int, onMessage func([]byte) bool) {
	stream := must(c.OpenStream())
	defer stream.CancelRead(0)
	check(binary.Write(stream, binary.LittleEndian, uint32(size)))
	check(stream.Close())
	for message, more := make([]byte, size), true; more; more = onMessage(message) {
		must(io.ReadFull(stream, message))
	}
}
