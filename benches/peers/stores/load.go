package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"
)

// These are the same as in keys.ts and load-process.ts of benches/systems/raft.
const (
	keyCount     = 10_000
	keyStride    = 7_919
	writers      = 64
	killLoad     = 2 * time.Second
	attemptEvery = 5 * time.Millisecond
	giveUp       = 30 * time.Second
)

const attemptTimeout = 3 * time.Second

var (
	value = bytes.Repeat([]byte("a"), 256)
	keys  = func() (all [keyCount]string) {
		for index := range all {
			all[index] = fmt.Sprintf("k%07d", index)
		}
		return
	}()
)

func keySequence(seed int) func() string {
	var count atomic.Int64
	return func() string { return keys[(int64(seed)*3_331+count.Add(1)*keyStride)%keyCount] }
}

// job is a RaftJob of benches/systems/raft/types.ts.
type job struct {
	Operation, Clients  string
	Concurrency         int
	LargeBytes          int
	WarmupMs, MeasureMs float64
}

type result struct {
	ElapsedMs   float64   `json:"elapsedMs"`
	CPUUs       int64     `json:"cpuUs"`
	LatenciesMs []float64 `json:"latenciesMs"`
}

func (p *process) measure(job job, onMeasuring func()) (*result, error) {
	shared := p.members[p.leader]
	if job.Operation == "watch" {
		return measureWatches(shared.(*etcdStore), job, onMeasuring)
	}
	if job.LargeBytes > 0 {
		return measureLarge(shared.(*etcdStore), p.number, job, onMeasuring)
	}
	for job.Clients == "separate" && len(p.separate) < job.Concurrency {
		own, err := p.dial(p.leader)
		if err != nil {
			return nil, err
		}
		p.separate = append(p.separate, own)
	}
	key := keySequence(p.number)
	return closedLoop(job, onMeasuring, func(ctx context.Context, caller int) error {
		client := shared
		if job.Clients == "separate" {
			client = p.separate[caller]
		}
		if job.Operation == "write" {
			return client.write(ctx, key())
		}
		return client.read(ctx, key(), job.Operation == "linearizable")
	})
}

// closedLoop records the calls that end between the warm-up and the end of the measurement.
func closedLoop(job job, onMeasuring func(), call func(ctx context.Context, caller int) error) (*result, error) {
	var isCounting, isStopped, hasAnswer atomic.Bool
	var callers errgroup.Group
	latencies := make([][]float64, job.Concurrency)
	ctx, cancel := context.WithTimeout(context.Background(), duration(job.WarmupMs+job.MeasureMs)+giveUp)
	defer cancel()
	for caller := range job.Concurrency {
		callers.Go(func() error {
			for !isStopped.Load() {
				start := time.Now()
				if err := call(ctx, caller); err != nil {
					return err
				}
				if isCounting.Load() {
					latencies[caller] = append(latencies[caller], msSince(start))
					hasAnswer.Store(true)
				}
			}
			return nil
		})
	}
	time.Sleep(duration(job.WarmupMs))
	onMeasuring()
	start, cpuBefore := time.Now(), cpuUs()
	isCounting.Store(true)
	time.Sleep(duration(job.MeasureMs))
	// On a slow machine, a short measurement may end before the first answer.
	for waits := 0; waits < 100 && !hasAnswer.Load(); waits++ {
		time.Sleep(100 * time.Millisecond)
	}
	isCounting.Store(false)
	isStopped.Store(true)
	measured := &result{ElapsedMs: msSince(start), CPUUs: cpuUs() - cpuBefore, LatenciesMs: []float64{}}
	err := callers.Wait()
	for _, own := range latencies {
		measured.LatenciesMs = append(measured.LatenciesMs, own...)
	}
	return measured, err
}

// fill writes every key once, so that reads find them.
func fill(client store) error {
	ctx, cancel := context.WithTimeout(context.Background(), 4*giveUp)
	defer cancel()
	var writes errgroup.Group
	writes.SetLimit(writers)
	for _, key := range keys {
		writes.Go(func() error { return client.write(ctx, key) })
	}
	return writes.Wait()
}

// killAndWrite kills a member under load, and returns the milliseconds until the next successful write. A new write
// starts every few milliseconds, so the retries and pauses of a client do not affect the result.
func killAndWrite(members []store, pid int) (float64, error) {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithTimeout(context.Background(), giveUp)
	defer cancel()
	key := keySequence(0)
	var attempts atomic.Int64
	attempt := func() error { return members[int(attempts.Add(1))%len(members)].write(ctx, key()) }
	loadUntil := time.Now().Add(killLoad)
	for range writers {
		running.Go(func() {
			for time.Now().Before(loadUntil) && attempt() == nil {
			}
		})
	}
	time.Sleep(killLoad / 2)
	start := time.Now()
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		return 0, err
	}
	succeeded := make(chan struct{})
	succeed := sync.OnceFunc(func() { close(succeeded) })
	ticks := time.Tick(attemptEvery)
	for {
		select {
		case <-succeeded:
			return msSince(start), nil
		case <-ctx.Done():
			return 0, errors.New("no write succeeded within half a minute after a member was killed")
		case <-ticks:
			running.Go(func() {
				if attempt() == nil {
					succeed()
				}
			})
		}
	}
}

func cpuUs() int64 {
	var usage syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &usage)
	return (usage.Utime.Nano() + usage.Stime.Nano()) / 1_000
}

func duration(ms float64) time.Duration { return time.Duration(ms * float64(time.Millisecond)) }

func msSince(start time.Time) float64 { return float64(time.Since(start).Microseconds()) / 1_000 }
