package main

import (
	"context"
	"crypto/rand"
	"errors"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// outcome is an Outcome of benches/systems/snapshot/types.ts.
type outcome struct {
	LatencyMs float64 `json:"latencyMs"`
	HasFailed bool    `json:"hasFailed"`
}

const leaseSeconds = 10

// repeat runs a RepeatJob.
func (m *memberClient) repeat(job memberJob) ([]outcome, error) {
	call, err := m.callOf(job)
	if err != nil {
		return nil, err
	}
	var (
		outcomes []outcome
		guard    sync.Mutex
		running  sync.WaitGroup
	)
	for end := time.Now().Add(duration(job.DurationMs)); time.Now().Before(end); time.Sleep(duration(job.IntervalMs)) {
		running.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), duration(job.TimeoutMs))
			defer cancel()
			start := time.Now()
			hasFailed := call(ctx) != nil
			latencyMs := time.Since(start).Seconds() * 1_000
			guard.Lock()
			defer guard.Unlock()
			outcomes = append(outcomes, outcome{latencyMs, hasFailed})
		})
		if job.Operation == "writeLarge" {
			running.Wait()
		}
	}
	running.Wait()
	return outcomes, nil
}

func (m *memberClient) callOf(job memberJob) (func(context.Context) error, error) {
	client := m.store.client
	if job.Operation != "renew" {
		random := make([]byte, job.ValueBytes)
		rand.Read(random)
		value := string(random)
		return func(ctx context.Context) error {
			_, err := client.Put(ctx, job.Operation, value)
			return err
		}, nil
	}
	lease, err := client.Grant(context.Background(), leaseSeconds)
	if err != nil {
		return nil, err
	}
	// The client's own KeepAlive uses one stream for all renewals, but does not report when it has sent them.
	stream, err := pb.NewLeaseClient(client.ActiveConnection()).LeaseKeepAlive(context.Background())
	var turn sync.Mutex
	return func(context.Context) error {
		turn.Lock()
		defer turn.Unlock()
		if err := stream.Send(&pb.LeaseKeepAliveRequest{ID: int64(lease.ID)}); err != nil {
			return err
		}
		reply, err := stream.Recv()
		if err == nil && reply.TTL <= 0 {
			return errors.New("the lease has expired")
		}
		return err
	}, err
}
