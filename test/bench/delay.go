package main

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"sync"
	"time"
)

// behindDelay returns an address that leads to a local port with a delay in each direction, until the processes
// stop. The proxy's CPU time counts as the client's.
func (ps *processes) behindDelay(port int, delay time.Duration) (string, error) {
	target := fmt.Sprintf("127.0.0.1:%d", port)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			near, err := ln.Accept()
			if err != nil {
				return
			}
			wg.Go(func() { relay(ctx, near, target, delay) })
		}
	})
	ps.closers = append(ps.closers, func() {
		cancel()
		ln.Close()
		wg.Wait()
	})
	return ln.Addr().String(), nil
}

func relay(ctx context.Context, near net.Conn, target string, delay time.Duration) {
	defer near.Close()
	far, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	defer far.Close()
	defer context.AfterFunc(ctx, func() { near.Close() })()
	var wg sync.WaitGroup
	wg.Go(func() { copyLate(far, near, delay) })
	copyLate(near, far, delay)
	wg.Wait()
}

// copyLate delays each piece from its own arrival, so that the delay does not limit the rate. It closes to at the end.
func copyLate(to, from net.Conn, delay time.Duration) {
	type piece struct {
		data []byte
		due  time.Time
	}
	pieces := make(chan piece, 256)
	go func() {
		defer close(pieces)
		for buf := make([]byte, 256<<10); ; {
			n, err := from.Read(buf)
			if err != nil {
				return
			}
			pieces <- piece{bytes.Clone(buf[:n]), time.Now().Add(delay)}
		}
	}()
	for p := range pieces {
		time.Sleep(time.Until(p.due))
		if _, err := to.Write(p.data); err != nil {
			from.Close()
		}
	}
	to.Close()
}
