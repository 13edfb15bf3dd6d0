//go:build linux

package main

import (
	"bytes"
	"log"
	"math/rand/v2"
	"sync/atomic"
	"syscall"
	"time"
)

// path is a LinkPath of benches/systems/snapshot/link.ts.
type path struct {
	BitsPerSecond, QueueMs, DelayMs, LossRate float64
}

// direction is one direction of the link: random loss, then a drop-tail queue in front of the bottleneck, then the delay.
type direction struct {
	// The delivered bytes of large packets. Heartbeats, small writes and acknowledgements are not among them.
	bulkBytes atomic.Int64
}

type packet struct {
	data []byte
	due  time.Time
}

const (
	bulkPacketBytesMin = 1_000
	packetsInFlightMax = 1 << 16
	// Packets that are due within this time share one wake-up.
	sleepMin = 200 * time.Microsecond
)

// forward computes when each packet arrives, so the rate stays exact even if this process is scheduled late.
func (d *direction) forward(from, to int, path path) {
	inFlight := make(chan packet, packetsInFlightMax)
	go d.deliver(inFlight, to)
	buffer := make([]byte, 2_048)
	var queueEmptyAt time.Time
	for {
		size, err := syscall.Read(from, buffer)
		if err == syscall.EINTR {
			continue
		} else if err != nil {
			log.Fatalf("link: %v", err)
		}
		now := time.Now()
		if queueEmptyAt.Before(now) {
			queueEmptyAt = now
		}
		if rand.Float64() < path.LossRate || queueEmptyAt.Sub(now) > duration(path.QueueMs) {
			continue
		}
		if path.BitsPerSecond > 0 {
			queueEmptyAt = queueEmptyAt.Add(duration(float64(size) * 8_000 / path.BitsPerSecond))
		}
		inFlight <- packet{bytes.Clone(buffer[:size]), queueEmptyAt.Add(duration(path.DelayMs))}
	}
}

func (d *direction) deliver(inFlight <-chan packet, to int) {
	for next := range inFlight {
		// time.Sleep may round up to a millisecond.
		for wait := time.Until(next.due); wait > 0; wait = time.Until(next.due) {
			span := syscall.NsecToTimespec(int64(max(wait, sleepMin)))
			syscall.Nanosleep(&span, nil)
		}
		if _, err := syscall.Write(to, next.data); err == nil && len(next.data) >= bulkPacketBytesMin {
			d.bulkBytes.Add(int64(len(next.data)))
		}
	}
}

func duration(ms float64) time.Duration { return time.Duration(ms * float64(time.Millisecond)) }
