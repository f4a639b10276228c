package main

import (
	"fmt"
	"regexp"
)

// edits connect the standard library to the files in _std. None adds a line, so stack traces match Go's sources.
var edits = map[string][]edit{
	// Scheduling and time.
	"runtime/proc.go": {
		before("main(", "last := lastmoduledatap", "simStart()"),
		enter("runqput(", "if simEnqueue(gp) { return }"),
		before("park_m(", "schedule()", "simParked(gp)"),
		before("goexit0(", "schedule()", "simEndTurn(gp)"),
		enter("Gosched(", "if simulated() { mcall(simYield); return }"),
	},
	"runtime/coro.go": {before("coroswitch_m(", "gogo(&gnext.sched)", "simSwitch(gnext)")},
	"runtime/sema.go": {enter("internal_sync_nanotime(", "if sim.bubble != nil { return sim.bubble.now }")},
	"runtime/time.go": {
		replace("cheaprand()", "simRandn(1<<31)"),
		replace("return sec, nsec, 0", "if bubble == sim.bubble { mono = bubble.now }; return sec, nsec, mono"),
	},
	"runtime/synctest.go": {
		enter("synctestRun(", "SimRefuse()"),
		enter("(bubble *synctestBubble) changegstatus(", "if bubble == sim.bubble { return }"),
		enter("synctest_isInBubble(", "if sim.bubble != nil { return false }"),
	},
	"sync/mutex.go":   {importRuntime, enter("(m *Mutex) Lock(", "simruntime.SimBeforeLock()")},
	"sync/rwmutex.go": {importRuntime, enter("(rw *RWMutex) RLock(", "simruntime.SimBeforeLock()")},

	// Randomness.
	"runtime/rand.go": {
		enter("rand(", "if simulated() { return sim.program.next() }"),
		enter("maps_rand(", "if simulated() { return sim.mapRand }"),
	},
	"runtime/select.go": {
		replace("cheaprandn(", "simRandn("),
		// Go arms a select's timers in the order of their addresses.
		replace("\tblockTimerChan(c)", ""),
		before("selectgo(", "nextp = &gp.waiting", "for _, i := range pollorder { if c := scases[i].c; c.timer != nil { blockTimerChan(c) } }"),
	},
	"crypto/internal/sysrand/rand.go": {importRuntime, enter("Read(", "if simruntime.SimFill(b) { return }")},

	// The order of maps.
	"internal/runtime/maps/map.go":            {hashKeys},
	"internal/runtime/maps/table.go":          {hashKeys},
	"internal/runtime/maps/runtime.go":        {hashKeys},
	"internal/runtime/maps/runtime_alg.go":    {replace("bootstrapRand()", "uint64(i+1) * 0x9e3779b97f4a7c15")},
	"internal/runtime/maps/runtime_fast32.go": {hashWords},
	"internal/runtime/maps/runtime_fast64.go": {hashWords},

	// The garbage collector runs when it likes, so it must have no visible effect.
	"runtime/mgc.go":      {replace("Gosched()", "mcall(gosched_m)"), replace("if poolcleanup != nil {", "if poolcleanup != nil && sim.bubble == nil {")},
	"runtime/mfinal.go":   {enter("SetFinalizer(", "if sim.bubble != nil { return }")},
	"runtime/mcleanup.go": {enter("AddCleanup[", "if sim.bubble != nil { return Cleanup{} }")},

	// The kernel.
	"internal/poll/fd_unix.go": {stampFile("Write"), stampFile("Pwrite")},
	"runtime/pprof/pprof.go":   {enter("StartCPUProfile(", `if runtime.Simulated() { return fmt.Errorf("a simulation cannot be profiled") }`)},
	"runtime/trace/trace.go":   {importRuntime, enter("Start(", "if simruntime.Simulated() { return io.ErrNoProgress }")},
	"os/exec.go": {
		enter("StartProcess(", "runtime.SimRefuse()"),
		replace("return syscall.Getpid()", "if runtime.Simulated() { return 1 << 30 }; $0"), // no process has this id
	},
	"os/sys.go":           {importRuntime, enter("Hostname(", `if simruntime.Simulated() { return "simulated", nil }`)},
	"testing/testing.go":  {enter("(c *common) Fail(", "runtime.SimFailed()")},
	"os/signal/signal.go": {importRuntime, enter("Notify(", "if simruntime.Simulated() { return }")},
	"net/sock_posix.go":   {enter("socket(", "if simDial != nil { return simSocket(ctx, net, laddr, raddr) }")},
	"net/fd_posix.go": {
		replace("pfd poll.FD", "pfd poll.FD; sim *simFD"),
		redirect("Close", ""), redirect("shutdown", "how"), redirect("Read", "p"), redirect("Write", "p"),
		redirect("SetDeadline", "t"), redirect("SetReadDeadline", "t"), redirect("SetWriteDeadline", "t"),
	},
	"net/fd_unix.go":       {redirect("accept", "")},
	"net/writev_unix.go":   {redirect("writeBuffers", "v")},
	"net/sockopt_posix.go": {enter("setLinger(", "if fd.sim != nil { return fd.sim.conn.SetLinger(sec) }")},
	"net/tcpsock.go":       {enter("(c *TCPConn) SyscallConn(", "if c.ok() && c.fd.sim != nil && simReadsDescriptor() { return nil, syscall.ENOTSUP }")},
	"net/tcpsock_posix.go": {
		enter("(c *TCPConn) readFrom(", "if c.fd.sim != nil { return genericReadFrom(c, r) }"),
		enter("(c *TCPConn) writeTo(", "if c.fd.sim != nil { return genericWriteTo(c, w) }"),
	},
}

// checkedRelease is the Go that the edits were checked against with `make replay`.
const checkedRelease = "go1.27"

var (
	importRuntime = edit{`(?m)^package \w+`, `$0; import simruntime "runtime"`}
	hashKeys      = replace("typ.Hasher(", "hashKey(typ, ")
	hashWords     = replace("if memHashAESImplemented && UseAeshash {",
		"if k := key; simHashes(typ) { hash = SimHash(typ.Key, abi.NoEscape(unsafe.Pointer(&k)), m.seed) } else $0")
)

// An edit replaces all matches of a regular expression, of which there must be at least one.
type edit struct{ pattern, template string }

func replace(old, with string) edit { return edit{regexp.QuoteMeta(old), with} }

// enter puts a statement at the start of a function.
func enter(function, statement string) edit {
	return edit{`(?m)^func ` + regexp.QuoteMeta(function) + `.*\{$`, "$0 " + statement}
}

// before puts a statement before one of a function's outermost statements.
func before(function, existing, statement string) edit {
	return edit{`(?m)^(func ` + regexp.QuoteMeta(function) + `.*\n(?:\t.*\n|\n)*?\t)(` + regexp.QuoteMeta(existing) + `)`, "${1}" + statement + "; $2"}
}

// redirect passes the calls of a socket's method on to the simulated socket, if there is one.
func redirect(method, args string) edit {
	return enter("(fd *netFD) "+method+"(", "if fd.sim != nil { return fd.sim."+method+"("+args+") }")
}

func stampFile(method string) edit {
	return before("(fd *FD) "+method+"(", "var nn int", "defer simStamp(fd.Sysfd)")
}

func apply(source string, list []edit) (string, error) {
	for _, e := range list {
		pattern := regexp.MustCompile(e.pattern)
		if !pattern.MatchString(source) {
			return "", fmt.Errorf("nothing matches %s", e.pattern)
		}
		source = pattern.ReplaceAllString(source, e.template)
	}
	return source, nil
}
