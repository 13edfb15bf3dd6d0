// A client process of the suites raft and etcd, for the stores whose native client is written in Go. It answers the
// same requests as benches/systems/raft/load-process.ts. The arguments are the kind of store and the process number.
// With the kind etcd-member, it serves the suites snapshot and links instead.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strconv"
)

// target is a StoreTarget of benches/systems/raft/go-client.ts.
type target struct {
	Ports []int
	TLS   struct{ CA, Cert, Key string }
}

// store is a connection to one member.
type store interface {
	write(ctx context.Context, key string) error
	// read fails when the key does not exist.
	read(ctx context.Context, key string, isLinearizable bool) error
	// isLeader fails while the member knows no leader.
	isLeader(ctx context.Context) (bool, error)
	close()
}

type request struct {
	ID     int
	Method string
	Args   json.RawMessage
}

func main() {
	dial := map[string]func(string, *tls.Config) (store, error){"etcd": dialEtcd, "jetstream": dialJetStream}[os.Args[1]]
	number, _ := strconv.Atoi(os.Args[2])
	handle := (&process{dialAddress: dial, number: number}).handle
	if os.Args[1] == "etcd-member" {
		handle = new(memberClient).handle
	}
	parent := os.NewFile(3, "parent")
	requests, replies := json.NewDecoder(parent), json.NewEncoder(parent)
	for {
		var next request
		if requests.Decode(&next) != nil {
			return
		}
		reply := func(field string, value any) { replies.Encode(map[string]any{"id": next.ID, field: value}) }
		if value, err := handle(next, func() { reply("event", "measuring") }); err != nil {
			reply("error", err.Error())
		} else {
			reply("value", value)
		}
	}
}

type process struct {
	dialAddress func(string, *tls.Config) (store, error)
	number      int
	target      target
	// One connection to each member.
	members []store
	leader  int
	// Further connections to the leader, for jobs in which each caller is a client.
	separate []store
}

func (p *process) handle(next request, onMeasuring func()) (any, error) {
	var job job
	switch next.Method {
	case "connect":
		if err := json.Unmarshal(next.Args, &p.target); err != nil {
			return nil, err
		}
		return p.refresh()
	case "refresh":
		return p.refresh()
	case "fill":
		return nil, fill(p.members[p.leader])
	case "measure":
		if err := json.Unmarshal(next.Args, &job); err != nil {
			return nil, err
		}
		return p.measure(job, onMeasuring)
	case "closeSeparate":
		closeAll(&p.separate)
		return nil, nil
	case "killAndWrite":
		pid, err := strconv.Atoi(string(next.Args))
		if err != nil {
			return nil, err
		}
		return killAndWrite(p.members, pid)
	}
	return nil, fmt.Errorf("no handler for %s", next.Method)
}

// refresh connects to all members, and returns the index of the leader. All load goes to the leader, because the stores
// are fastest without forwarding.
func (p *process) refresh() (int, error) {
	closeAll(&p.members)
	leaders := 0
	for index := range p.target.Ports {
		member, err := p.dial(index)
		if err != nil {
			return 0, err
		}
		p.members = append(p.members, member)
		ctx, cancel := context.WithTimeout(context.Background(), attemptTimeout)
		isLeader, err := member.isLeader(ctx)
		cancel()
		if err != nil {
			return 0, err
		}
		if isLeader {
			p.leader = index
			leaders++
		}
	}
	if leaders != 1 {
		return 0, errors.New("the members do not agree on a leader")
	}
	return p.leader, nil
}

func (p *process) dial(member int) (store, error) {
	material := p.target.TLS
	own, err := tls.X509KeyPair([]byte(material.Cert), []byte(material.Key))
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(material.CA))
	config := &tls.Config{Certificates: []tls.Certificate{own}, RootCAs: roots, MinVersion: tls.VersionTLS13}
	return p.dialAddress(fmt.Sprintf("127.0.0.1:%d", p.target.Ports[member]), config)
}

func closeAll(stores *[]store) {
	for _, each := range *stores {
		each.close()
	}
	*stores = nil
}
