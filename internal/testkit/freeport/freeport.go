// Package freeport finds ports for processes that are started again and must find
// them free then.
package freeport

import (
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
)

// The ports are beneath those that Linux gives to connections going out (32768 and
// above), which would take the port of a process while it is away.
const lowest, highest = 10_000, 32_000

// block is how many ports a process reserves at a time, by listening on the first of
// them until it ends: no other process that looks for ports is given the rest.
const block = 100

var reserved struct {
	sync.Mutex
	first     []net.Listener // kept, since a listener that nobody holds is closed
	next, end int            // ports of the last block that were not given yet
}

// Find returns n ports of 127.0.0.1 that nobody listens on, and that it has not
// returned before, nor in another process that still runs.
func Find(n int) (ports []int, err error) {
	reserved.Lock()
	defer reserved.Unlock()
	for len(ports) < n {
		if reserved.next == reserved.end {
			if err := reserve(); err != nil {
				return nil, err
			}
		}
		port := reserved.next
		reserved.next++
		ln, err := listen(port)
		if err != nil {
			continue
		}
		if err := ln.Close(); err != nil {
			return nil, err
		}
		ports = append(ports, port)
	}
	return ports, nil
}

// reserve takes a block that no process has.
func reserve() (err error) {
	for _, i := range rand.Perm((highest - lowest) / block) {
		port := lowest + i*block
		var ln net.Listener
		if ln, err = listen(port); err == nil {
			reserved.first = append(reserved.first, ln)
			reserved.next, reserved.end = port+1, port+block
			return nil
		}
	}
	return fmt.Errorf("find free ports between %d and %d: %w", lowest, highest, err)
}

func listen(port int) (net.Listener, error) {
	return net.Listen("tcp", fmt.Sprint("127.0.0.1:", port))
}

// Addrs are n addresses, 127.0.0.1 with the ports that Find returns.
func Addrs(n int) ([]string, error) {
	ports, err := Find(n)
	addrs := make([]string, len(ports))
	for i, port := range ports {
		addrs[i] = fmt.Sprint("127.0.0.1:", port)
	}
	return addrs, err
}
