package main

import (
	"context"
	"crypto/tls"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// The arguments of the requests in benches/systems/overload/workloads.ts.
type overload struct {
	Workload, Address string
	Slots             int
	WorkMs, TimeoutMs float64
	Phases            []struct{ RatePerSecond, DurationMs float64 }
}

type endedCall struct {
	DueMs   float64 `json:"dueMs"`
	EndMs   float64 `json:"endMs"`
	Outcome string  `json:"outcome"`
}

// serveWork starts a server whose handler is behind a FIFO semaphore, and returns its address.
func serveWork(args overload, config *tls.Config) string {
	slots := make(chan struct{}, args.Slots)
	handleWork := func(_ any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
		request := new(wrapperspb.BytesValue)
		if err := decode(request); err != nil {
			return nil, err
		}
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
		case <-ctx.Done():
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		// On a busy thread, the timer of the context fires late.
		if deadline, ok := ctx.Deadline(); ok && time.Now().After(deadline) {
			return nil, context.DeadlineExceeded
		}
		if args.Workload != "limited" {
			compute(milliseconds(args.WorkMs))
			return request, nil
		}
		select {
		case <-time.After(milliseconds(args.WorkMs)):
		case <-ctx.Done():
		}
		return request, ctx.Err()
	}
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	server := grpc.NewServer(grpc.Creds(credentials.NewTLS(config)))
	server.RegisterService(&grpc.ServiceDesc{
		ServiceName: "bench",
		Methods:     []grpc.MethodDesc{{MethodName: "Echo", Handler: handleEcho}, {MethodName: "Work", Handler: handleWork}},
	}, nil)
	go func() { check(server.Serve(listener)) }()
	return listener.Addr().String()
}

// compute uses CPU time in the same way as the handlers in Node.js.
func compute(work time.Duration) {
	const descheduled = 100 * time.Microsecond
	for last := time.Now(); work > 0; {
		now := time.Now()
		if step := now.Sub(last); step < descheduled {
			work -= step
		}
		last = now
	}
}

func (c grpcClient) work(timeoutMs float64) error {
	ctx, cancel := context.WithTimeout(context.Background(), milliseconds(timeoutMs))
	defer cancel()
	return c.Invoke(ctx, "/bench/Work", wrapperspb.Bytes(nil), new(wrapperspb.BytesValue))
}

// capacity returns the calls per second of a closed loop.
func (c grpcClient) capacity(args arguments) float64 {
	var calls atomic.Int64
	var callers sync.WaitGroup
	start := time.Now()
	for range args.Concurrency {
		callers.Go(func() {
			for time.Since(start) < milliseconds(args.MeasureMs) {
				check(c.work(args.TimeoutMs))
				calls.Add(1)
			}
		})
	}
	callers.Wait()
	return float64(calls.Load()) / time.Since(start).Seconds()
}

// offer runs the phases of an open loop, on the schedule of src/cli/load/schedule.ts.
func (c grpcClient) offer(args overload) []*endedCall {
	var calls []*endedCall
	var running sync.WaitGroup
	start, phaseStartMs := time.Now(), 0.0
	for _, phase := range args.Phases {
		intervalMs := 1e3 / phase.RatePerSecond
		for n := range max(1, int(phase.DurationMs/intervalMs)) {
			call := &endedCall{DueMs: phaseStartMs + float64(n)*intervalMs}
			calls = append(calls, call)
			time.Sleep(milliseconds(call.DueMs) - time.Since(start))
			running.Go(func() {
				call.Outcome = outcomeOf(c.work(args.TimeoutMs))
				call.EndMs = time.Since(start).Seconds() * 1e3
			})
		}
		phaseStartMs += phase.DurationMs
	}
	running.Wait()
	return calls
}

func outcomeOf(err error) string {
	switch status.Code(err) {
	case codes.OK:
		return "successful"
	case codes.DeadlineExceeded:
		return "timedOut"
	default:
		return "failed"
	}
}

func milliseconds(count float64) time.Duration {
	return time.Duration(count * 1e6)
}
