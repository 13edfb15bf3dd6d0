//go:build linux

// The link of the snapshot suite: two new network namespaces, each with a TUN device, and a router between them. Unlike
// `tc netem`, which many kernels of virtual machines lack, this needs no module but `tun`. It answers the requests of
// benches/systems/snapshot/link.ts, and exits when its parent does.
package main

import (
	"encoding/json"
	"fmt"
	"os"
	"runtime"
	"syscall"
	"unsafe"
)

type request struct {
	ID     int
	Method string
	Args   path
}

// directions[i] carries the packets that side i sends.
var directions [2]direction

func main() {
	parent := os.NewFile(3, "parent")
	requests, replies := json.NewDecoder(parent), json.NewEncoder(parent)
	for {
		var next request
		if requests.Decode(&next) != nil {
			return
		}
		if value, err := handle(next); err != nil {
			replies.Encode(map[string]any{"id": next.ID, "error": err.Error()})
		} else {
			replies.Encode(map[string]any{"id": next.ID, "value": value})
		}
	}
}

func handle(next request) (any, error) {
	switch next.Method {
	case "start":
		return start(next.Args)
	case "bulkBytes":
		return []int64{directions[0].bulkBytes.Load(), directions[1].bulkBytes.Load()}, nil
	}
	return nil, fmt.Errorf("no handler for %s", next.Method)
}

// start returns the files of the two namespaces.
func start(path path) ([]string, error) {
	var sides [2]side
	for index := range sides {
		created := make(chan side)
		go func() {
			// A namespace belongs to a thread, so this one is never released.
			runtime.LockOSThread()
			created <- newSide()
			select {}
		}()
		if sides[index] = <-created; sides[index].err != nil {
			return nil, sides[index].err
		}
	}
	for index := range directions {
		go directions[index].forward(sides[index].device, sides[1-index].device, path)
	}
	return []string{sides[0].namespace, sides[1].namespace}, nil
}

type side struct {
	namespace string
	device    int
	err       error
}

// newSide moves the current thread to a new network namespace, and creates the device link0 there.
func newSide() side {
	if err := syscall.Unshare(syscall.CLONE_NEWNET); err != nil {
		return side{err: fmt.Errorf("cannot create a network namespace: %w", err)}
	}
	device, err := syscall.Open("/dev/net/tun", syscall.O_RDWR, 0)
	if err != nil {
		return side{err: fmt.Errorf("cannot open /dev/net/tun: %w", err)}
	}
	ifreq := struct {
		name  [syscall.IFNAMSIZ]byte
		flags uint16
		_     [22]byte
	}{flags: syscall.IFF_TUN | syscall.IFF_NO_PI}
	copy(ifreq.name[:], "link0")
	_, _, errno := syscall.Syscall(syscall.SYS_IOCTL, uintptr(device), syscall.TUNSETIFF, uintptr(unsafe.Pointer(&ifreq)))
	if errno != 0 {
		return side{err: fmt.Errorf("cannot create a TUN device: %w", errno)}
	}
	return side{namespace: fmt.Sprintf("/proc/%d/task/%d/ns/net", os.Getpid(), syscall.Gettid()), device: device}
}
