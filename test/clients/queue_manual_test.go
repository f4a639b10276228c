package clients

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
)

// TestQueueManualWorkers runs the programs in docs/queue-workers.md.
func TestQueueManualWorkers(t *testing.T) {
	t.Parallel()
	save := func(t *testing.T, language, name string) string {
		path := filepath.Join(t.TempDir(), name)
		check(t, os.WriteFile(path, []byte(readPage(t, "queue-workers.md").block(language)), 0o644))
		return path
	}
	t.Run("go", func(t *testing.T) { useManualWorker(t, 0, buildGo(t, save(t, "go", "worker.go"))) })
	t.Run("java", func(t *testing.T) {
		useManualWorker(t, 128+int(syscall.SIGTERM), java(filepath.Join(need(t, kafkaJars), "*"), save(t, "java", "Worker.java"))...)
	})
}

// buildGo compiles a package or a file, and returns the program.
func buildGo(t *testing.T, source string) string {
	t.Helper()
	program := filepath.Join(t.TempDir(), "worker")
	finish(t, nil, "go", "build", "-buildvcs=false", "-o", program, source)
	return program
}

// A jobService is what the manual's workers call. A job's value decides the response to its first call.
type jobService struct {
	resume chan struct{} // lets a job that begins with "held" succeed

	mu   sync.Mutex
	keys map[string][]string // the Idempotency-Key of each call, by job
}

func (s *jobService) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body) // a partial body is an unknown job
	job := string(body)
	s.mu.Lock()
	s.keys[job] = append(s.keys[job], r.Header.Get("Idempotency-Key"))
	first := len(s.keys[job]) == 1
	s.mu.Unlock()
	switch w.Header().Set("Connection", "close"); { // otherwise Go's client repeats an aborted call by itself
	case !first:
	case job == "invalid":
		w.WriteHeader(http.StatusBadRequest)
	case job == "busy":
		w.WriteHeader(http.StatusServiceUnavailable)
	case job == "aborted":
		panic(http.ErrAbortHandler)
	case strings.HasPrefix(job, "held"):
		select {
		case <-s.resume:
		case <-r.Context().Done():
		}
	}
}

// called returns an error unless the job had n calls, all with the key.
func (s *jobService) called(job string, n int, key string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Equal(s.keys[job], slices.Repeat([]string{key}, n)) {
		return fmt.Errorf("job %q had the calls %v, want %d with %s", job, s.keys[job], n, key)
	}
	return nil
}

func useManualWorker(t *testing.T, exitCode int, command ...string) {
	q := startQueue(t, "")
	service := &jobService{resume: make(chan struct{}, 2), keys: map[string][]string{}}
	server := httptest.NewServer(service)
	t.Cleanup(server.Close)
	worker := q.Spawn("worker", append(command, strings.Join(q.Kafka, ","), server.URL)...)
	awaitLog := func(pattern string) {
		t.Helper()
		waitFor(t, "the worker's log", longWait, func() error { return toolResult{Output: worker.Output()}.check(0, pattern) })
	}

	q.put("good", "invalid", "busy", "aborted")
	q.awaitEmpty(longWait)
	check(t, service.called("good", 1, "jobs/0/0"), service.called("invalid", 1, "jobs/1/0"),
		service.called("busy", 2, "jobs/2/0"), service.called("aborted", 2, "jobs/0/1"))

	q.put("held in a failover")
	waitFor(t, "the job", longWait, func() error { return service.called("held in a failover", 1, "jobs/0/2") })
	q.killLeader("jobs")
	service.resume <- struct{}{}
	awaitLog("acknowledgement failed")
	q.awaitEmpty(longWait)
	check(t, service.called("held in a failover", 2, "jobs/0/2"))

	q.put("held in a shutdown")
	waitFor(t, "the job", longWait, func() error { return service.called("held in a shutdown", 1, "jobs/0/3") })
	worker.MustSignal(syscall.SIGTERM)
	awaitLog("stopping")
	service.resume <- struct{}{}
	waitFor(t, "the worker's exit", longWait, func() error {
		if !worker.Exited() {
			return errors.New("it is running")
		}
		return nil
	})
	if got := worker.State().ExitCode(); got != exitCode {
		t.Errorf("exit code %d, want %d", got, exitCode)
	}
	q.awaitEmpty(longWait)
	q.wantDeadLetters("invalid")
}
