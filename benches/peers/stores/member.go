package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sync/errgroup"
)

// memberClient is the client of one etcd member in the suites snapshot and links. It does what director-process.ts and
// client-process.ts in benches/systems/snapshot do for a director.
type memberClient struct {
	store   *etcdStore
	stop    chan struct{}
	running sync.WaitGroup
	probes  []probe
}

// memberJob has the arguments of all requests of benches/systems/snapshot/etcd.ts.
type memberJob struct {
	target
	Count, ValueBytes     int
	Operation, Name       string
	IntervalMs, TimeoutMs float64
	DurationMs            float64
}

type probe struct {
	StartMs   int64   `json:"startMs"`
	LatencyMs float64 `json:"latencyMs"`
}

const (
	probeKey    = "probe"
	fillWriters = 16
	fillTimeout = 2 * time.Minute
)

func (m *memberClient) handle(next request, _ func()) (any, error) {
	var job memberJob
	if next.Args != nil {
		if err := json.Unmarshal(next.Args, &job); err != nil {
			return nil, err
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), giveUp)
	defer cancel()
	switch next.Method {
	case "connect":
		dialed, err := (&process{dialAddress: dialEtcd, target: job.target}).dial(0)
		m.store, _ = dialed.(*etcdStore)
		return nil, err
	case "state":
		// The client's own Status makes a TLS handshake for each call.
		status, err := pb.NewMaintenanceClient(m.store.client.ActiveConnection()).Status(ctx, &pb.StatusRequest{})
		if err != nil {
			return nil, err
		}
		return map[string]any{"isLeader": status.Leader == status.Header.MemberId, "term": status.RaftTerm}, nil
	case "handOver":
		return nil, m.handOver(ctx, job.Name)
	case "fill":
		return nil, m.fill(job)
	case "compact":
		for range job.Count {
			if err := m.store.write(ctx, probeKey); err != nil {
				return nil, err
			}
		}
		// etcd sends its whole database file, including free pages.
		_, err := m.store.client.Defragment(ctx, m.store.client.Endpoints()[0])
		return nil, err
	case "repeat":
		return m.repeat(job)
	case "beginProbes":
		m.stop = make(chan struct{})
		m.running.Go(func() { m.probeUntilStopped(job) })
		return nil, nil
	case "endProbes":
		close(m.stop)
		m.running.Wait()
		return m.probes, nil
	}
	return nil, fmt.Errorf("no handler for %s", next.Method)
}

func (m *memberClient) handOver(ctx context.Context, name string) error {
	list, err := m.store.client.MemberList(ctx)
	if err != nil {
		return err
	}
	for _, member := range list.Members {
		if member.Name == name {
			_, err = m.store.client.MoveLeader(ctx, member.ID)
			return err
		}
	}
	return fmt.Errorf("no member is named %s", name)
}

func (m *memberClient) fill(job memberJob) error {
	ctx, cancel := context.WithTimeout(context.Background(), fillTimeout)
	defer cancel()
	var group errgroup.Group
	group.SetLimit(fillWriters)
	for index := range job.Count {
		group.Go(func() error {
			random := make([]byte, job.ValueBytes)
			rand.Read(random)
			_, err := m.store.client.Put(ctx, fmt.Sprintf("fill%06d", index), string(random))
			return err
		})
	}
	return group.Wait()
}

func (m *memberClient) probeUntilStopped(job memberJob) {
	for {
		due, result := time.After(duration(job.IntervalMs)), m.probe(job)
		m.probes = append(m.probes, result)
		<-due
		select {
		case <-m.stop:
			return
		default:
		}
	}
}

func (m *memberClient) probe(job memberJob) probe {
	ctx, cancel := context.WithTimeout(context.Background(), duration(job.TimeoutMs))
	defer cancel()
	start := time.Now()
	var err error
	if job.Operation == "read" {
		err = m.store.read(ctx, probeKey, true)
	} else {
		err = m.store.write(ctx, probeKey)
	}
	if err != nil {
		return probe{start.UnixMilli(), job.TimeoutMs}
	}
	return probe{start.UnixMilli(), time.Since(start).Seconds() * 1_000}
}
