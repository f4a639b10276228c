package simtest

import (
	"context"
	cryptorand "crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestMain(m *testing.M) { Main(m) }

func needOverlay(t *testing.T) {
	if !Available() {
		t.Skip("needs the overlay, which `make test` uses")
	}
}

// subject skips a test unless another test runs it.
func subject(t *testing.T) {
	if os.Getenv("SIMTEST_SUBJECT") == "" {
		t.Skip("another test runs this one")
	}
}

// result runs a subject, and returns what it prints after "result".
func result(t *testing.T, test string, seed uint64, env ...string) string {
	t.Helper()
	needOverlay(t)
	var out strings.Builder
	err := Simulation{Test: "^" + test + "$", Seed: seed, Timeout: time.Hour, Env: append(env, "SIMTEST_SUBJECT=1")}.Run(&out)
	found := regexp.MustCompile(`(?m)^result (.*)`).FindStringSubmatch(out.String())
	if err != nil || found == nil {
		t.Fatalf("%v: %s", err, &out)
	}
	return found[1]
}

func TestSeedReplays(t *testing.T) {
	seen := map[string]bool{}
	for seed := range uint64(3) {
		first := result(t, "TestSubjectChance", seed, "GOGC=off")
		if again := result(t, "TestSubjectChance", seed, "GOGC=10"); again != first || seen[first] {
			t.Errorf("seed %d gave %s and then %s; other seeds gave %v", seed, first, again, seen)
		}
		seen[first] = true
	}
}

// TestSubjectChance hashes the results of every source of chance.
func TestSubjectChance(t *testing.T) {
	subject(t)
	type key struct {
		name  string
		inner [1]any
	}
	var (
		mu       sync.Mutex
		workers  sync.WaitGroup
		digest   = sha256.New()
		pointers = map[*int]int{}
		nested   = map[key]int{}
		contexts = map[context.Context]int{}
		pool     = sync.Pool{New: func() any { return new(rand.Int()) }}
		closed   = make(chan int)
		dir      = t.TempDir()
	)
	close(closed)
	note := func(values ...any) {
		mu.Lock()
		defer mu.Unlock()
		fmt.Fprintln(digest, time.Now(), values)
	}
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { note(r.RemoteAddr) }))
	defer server.Close()
	for worker := range 400 { // more than a run queue holds
		workers.Go(func() {
			for range 4 {
				select {
				case <-time.After(time.Second):
					note("first")
				case <-time.After(time.Second):
				}
				pooled := pool.Get().(*int)
				note(worker, *pooled, cryptorand.Text(), os.Getpid(), os.Remove(filepath.Join(dir, "missing")))
				pool.Put(pooled)
				select {
				case <-closed:
					runtime.Gosched()
				case <-closed:
				}
				mu.Lock()
				pointers[new(int)], nested[key{"k", [1]any{new(int)}}], contexts[context.WithValue(t.Context(), key{}, 0)] = worker, worker, worker
				mu.Unlock()
			}
			if worker%100 == 0 {
				runtime.GC()
			}
			if _, err := http.Head(server.URL); err != nil {
				t.Error(err)
			}
		})
	}
	workers.Wait()
	for k, worker := range nested {
		if got, ok := nested[k]; !ok || got != worker {
			t.Fatal("a map has lost a key")
		}
	}
	for _, values := range []iter.Seq[int]{maps.Values(pointers), maps.Values(nested), maps.Values(contexts)} {
		next, stop := iter.Pull(values)
		for worker, ok := next(); ok; worker, ok = next() {
			note(worker)
		}
		stop()
	}
	fmt.Printf("result %x\n", digest.Sum(nil))
}

func TestSeedsFindARace(t *testing.T) {
	seeds := map[string]uint64{}
	for seed := uint64(0); len(seeds) < 2; seed++ {
		if seed == 100 {
			t.Fatalf("all seeds gave %v", seeds)
		}
		seeds[result(t, "TestSubjectLostUpdate", seed)] = seed
	}
	for want, seed := range seeds {
		if got := result(t, "TestSubjectLostUpdate", seed); got != want {
			t.Errorf("seed %d gave %s and then %s", seed, want, got)
		}
	}
}

// TestSubjectLostUpdate loses an update only if a goroutine is overtaken between two locks.
func TestSubjectLostUpdate(t *testing.T) {
	subject(t)
	var (
		mu      sync.Mutex
		workers sync.WaitGroup
		count   int
	)
	for range 50 {
		workers.Go(func() {
			mu.Lock()
			read := count
			mu.Unlock()
			mu.Lock()
			count = read + 1
			mu.Unlock()
		})
	}
	workers.Wait()
	fmt.Println("result", count)
}

func TestFailureIsReported(t *testing.T) {
	needOverlay(t)
	for _, kind := range []string{"error", "panic", "hang", "real-time", "exit", "error-before-refusal"} {
		var out strings.Builder
		err := run(command("^TestSubjectFails$", time.Minute, &out, "SIMTEST_SUBJECT="+kind, "RAFTSMAN_SEED=7", driverVariable+"=", realTimeVariable+"="), time.Minute)
		for _, want := range []string{"failing by " + kind, "RAFTSMAN_SEED=7 make test PKG=./internal/testkit/simtest RUN='^TestSubjectFails$'"} {
			if err == nil || !strings.Contains(out.String(), want) {
				t.Errorf("want a failure with %q; got %v: %s", want, err, &out)
			}
		}
	}
}

func TestSubjectFails(t *testing.T) {
	subject(t)
	kind := os.Getenv("SIMTEST_SUBJECT")
	t.Log("failing by", kind)
	switch kind {
	case "panic":
		panic(kind)
	case "hang":
		select {}
	case "exit":
		os.Exit(0)
	case "error-before-refusal":
		if Active() {
			t.Fail()
		}
		t.Log(exec.Command("true").Run())
		return
	case "real-time":
		RealTime()
	}
	t.Fail()
}

func TestProcessNeedsRealTime(t *testing.T) {
	if err := exec.Command("true").Run(); err != nil || Active() {
		t.Errorf("%v; simulated: %t", err, Active())
	}
}

func TestPipeNeedsRealTime(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	time.AfterFunc(10*time.Millisecond, func() { w.Close() })
	if _, err := io.ReadAll(r); err != nil || Active() {
		t.Errorf("%v; simulated: %t", err, Active())
	}
}

func TestSynctestNeedsRealTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if Active() {
			t.Error("a bubble runs inside a simulation")
		}
	})
}

func TestKernelSockets(t *testing.T) {
	RealTime() // the kernel is the reference for TestSockets
	TestSockets(t)
}

func TestSockets(t *testing.T) {
	expect := func(err, want error) {
		t.Helper()
		if !errors.Is(err, want) {
			t.Fatalf("got %v; want %v", err, want)
		}
	}
	ln, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	expect(err, nil)
	defer ln.Close()
	addr := ln.Addr().(*net.TCPAddr)
	_, err = net.Listen("tcp", addr.String())
	expect(err, syscall.EADDRINUSE)
	client, err := net.DialTCP("tcp", nil, addr)
	expect(err, nil)
	server, err := ln.AcceptTCP()
	expect(err, nil)
	expect(errors.Join(server.SetKeepAlive(true), ln.SetDeadline(time.Now())), nil)
	_, err = ln.Accept()
	expect(err, os.ErrDeadlineExceeded)
	expect(ln.Close(), nil)
	_, err = net.DialTCP("tcp", nil, addr)
	expect(err, syscall.ECONNREFUSED)

	_, err = (&net.Buffers{[]byte("a"), []byte("b")}).WriteTo(client)
	expect(errors.Join(err, client.CloseWrite()), nil)
	var got strings.Builder
	if _, err := io.Copy(&got, server); err != nil || got.String() != "ab" {
		t.Fatalf("read %q: %v", &got, err)
	}
	expect(errors.Join(server.SetLinger(0), server.Close()), nil)
	_, err = client.Read(make([]byte, 1))
	expect(err, syscall.ECONNRESET)
	expect(client.Close(), nil)
	_, err = client.Write([]byte("c"))
	expect(err, net.ErrClosed)
}

func TestFilesGetTheSimulatedTime(t *testing.T) {
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name, []byte("x"), 0o600); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(name); err != nil || time.Since(info.ModTime()).Abs() > time.Minute {
		t.Errorf("at %v: %+v, %v", time.Now(), info, err)
	}
}
