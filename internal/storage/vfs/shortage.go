package vfs

import (
	"errors"
	"sync"
	"syscall"
	"time"
)

const (
	shortagePause = 50 * time.Millisecond
	// shortageTimeout ends a wait that WaitWhile does not cover.
	shortageTimeout = 10 * time.Second
)

// shortage repeats the calls that find no file descriptor or no kernel memory. Such a call has changed
// nothing, and says nothing about the disk or the file, so its caller must not see it fail.
type shortage struct {
	mu      sync.Mutex
	waiting int
	cause   error // of a call that waits
	wanted  func() bool
}

// WaitWhile makes calls wait out a shortage for as long as wanted returns true, which must not block.
func (s *shortage) WaitWhile(wanted func() bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.wanted = wanted
}

// Shortage returns the error of a call that is waiting for a file descriptor or for kernel memory, or nil.
func (s *shortage) Shortage() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cause
}

// retry repeats call while its error is transient.
func (s *shortage) retry(transient func(error) bool, call func() error) error {
	err := call()
	if err == nil || !transient(err) {
		return err
	}
	s.count(1, err)
	defer s.count(-1, nil)
	for began := time.Now(); transient(err) && s.goesOn(began); {
		time.Sleep(shortagePause)
		err = call()
	}
	return err
}

func (s *shortage) count(change int, cause error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting += change
	if cause != nil || s.waiting == 0 {
		s.cause = cause
	}
}

func (s *shortage) goesOn(began time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Since(began) < shortageTimeout || s.wanted != nil && s.wanted()
}

func lacksDescriptors(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}

// LacksResources reports whether a call has failed for lack of a descriptor or of kernel memory.
func LacksResources(err error) bool { return lacksDescriptors(err) || errors.Is(err, syscall.ENOMEM) }
