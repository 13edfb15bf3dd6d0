package main

import (
	"encoding/binary"
	"slices"
	"sync"
	"time"
)

type job struct {
	Kind                                string
	PayloadBytes, Concurrency, Messages int
	WarmupMs, MeasureMs                 float64
}

// measure runs a closed loop or receives a stream, and reports what ends after the warm-up. A transfer ends after a number
// of messages, the other kinds after a time.
func measure(clients []client, job job, onMeasuring func()) map[string]any {
	start := time.Now().Add(time.Duration(job.WarmupMs * 1e6))
	end := start.Add(time.Duration(job.MeasureMs * 1e6))
	latencies := make([][]time.Duration, job.Concurrency)
	var callers sync.WaitGroup
	for caller := range job.Concurrency {
		// Returns whether to continue.
		record := func(since time.Time) bool {
			now := time.Now()
			if now.After(start) {
				latencies[caller] = append(latencies[caller], now.Sub(since))
			}
			if job.Kind == "transfer" {
				return len(latencies[caller]) < job.Messages
			}
			return now.Before(end)
		}
		callers.Go(func() {
			if job.Kind != "unary" {
				clients[0].stream(job.PayloadBytes, func(message []byte) bool { return record(stampOf(message)) })
				return
			}
			payload := make([]byte, job.PayloadBytes)
			for at, more := caller, true; more; at += job.Concurrency {
				before := time.Now()
				clients[at%len(clients)].echo(payload)
				more = record(before)
			}
		})
	}
	time.Sleep(time.Until(start))
	onMeasuring()
	cpuBefore := cpuUs()
	callers.Wait()
	result := map[string]any{"elapsedMs": time.Since(start).Seconds() * 1e3, "cpuUs": cpuUs() - cpuBefore}
	all := slices.Concat(latencies...)
	slices.Sort(all)
	percentile := func(metric string, percent int) any {
		return map[string]any{"metric": metric, "value": all[len(all)*percent/100].Seconds() * 1e3, "unit": "ms"}
	}
	result["calls"], result["latency"] = len(all), []any{percentile("p50Ms", 50), percentile("p99Ms", 99)}
	return result
}

// stamp writes the current time into a message of a stream.
func stamp(message []byte) []byte {
	binary.LittleEndian.PutUint64(message, uint64(time.Now().UnixNano()))
	return message
}

func stampOf(message []byte) time.Time {
	return time.Unix(0, int64(binary.LittleEndian.Uint64(message)))
}
