// The echo servers and load generators of grpc-go and quic-go. The argument names the system. The program answers the
// requests of benches/systems/types.ts and benches/systems/overload/workloads.ts as JSON lines on descriptor 3.
package main

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"log"
	"net"
	"os"
	"strconv"
	"syscall"
)

// The arguments of all requests.
type arguments struct {
	Host    string
	TLS     struct{ Ca, Cert, Key string }
	Servers int
	Ports   []int
	job
	overload
}

type system struct {
	listen func(address string, config *tls.Config) (port int)
	dial   func(address string, config *tls.Config) client
}

type client interface {
	echo(payload []byte)
	// stream receives messages of the given size until onMessage returns false.
	stream(size int, onMessage func(message []byte) bool)
}

func main() {
	chosen := map[string]system{"grpc-go": {listenGRPC, dialGRPC}, "quic-go": {listenQUIC, dialQUIC}}[os.Args[1]]
	channel := os.NewFile(3, "parent")
	in, out := json.NewDecoder(channel), json.NewEncoder(channel)
	var clients []client
	for {
		var request struct {
			ID     int
			Method string
			Args   arguments
		}
		if in.Decode(&request) != nil {
			return
		}
		send := func(key string, value any) { check(out.Encode(map[string]any{"id": request.ID, key: value})) }
		args := request.Args
		switch request.Method {
		case "serve":
			ports := make([]int, args.Servers)
			for i := range ports {
				ports[i] = chosen.listen(net.JoinHostPort(args.Host, "0"), tlsConfig(args))
			}
			send("value", ports)
		case "connect":
			for _, port := range args.Ports {
				clients = append(clients, chosen.dial(net.JoinHostPort(args.Host, strconv.Itoa(port)), tlsConfig(args)))
			}
			send("value", nil)
		case "measure":
			send("value", measure(clients, args.job, func() { send("event", "measuring") }))
		case "startServer":
			send("value", serveWork(args.overload, tlsConfig(args)))
		case "startClient":
			clients = append(clients, dialGRPC(args.Address, tlsConfig(args)))
			send("value", nil)
		case "capacity":
			send("value", clients[0].(grpcClient).capacity(args))
		case "offer":
			send("value", clients[0].(grpcClient).offer(args.overload))
		case "usage":
			send("value", map[string]any{"cpuUs": cpuUs(), "rssBytes": rssBytes()})
		default:
			send("error", "no handler for "+request.Method)
		}
	}
}

func tlsConfig(args arguments) *tls.Config {
	authority := x509.NewCertPool()
	authority.AppendCertsFromPEM([]byte(args.TLS.Ca))
	return &tls.Config{
		Certificates: []tls.Certificate{must(tls.X509KeyPair([]byte(args.TLS.Cert), []byte(args.TLS.Key)))},
		RootCAs:      authority,
		ClientCAs:    authority,
		ClientAuth:   tls.RequireAndVerifyClientCert,
		ServerName:   "localhost",
		MinVersion:   tls.VersionTLS13,
	}
}

func cpuUs() int64 {
	var usage syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return (usage.Utime.Nano() + usage.Stime.Nano()) / 1000
}

// rssBytes returns nil without /proc.
func rssBytes() any {
	var size, resident int
	text, _ := os.ReadFile("/proc/self/statm")
	if _, err := fmt.Sscan(string(text), &size, &resident); err != nil {
		return nil
	}
	return resident * os.Getpagesize()
}

// check ends the process on an error, which fails the benchmark.
func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
