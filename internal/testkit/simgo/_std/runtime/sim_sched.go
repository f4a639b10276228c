package runtime

import (
	"internal/runtime/maps"
	"internal/strconv"
)

// In a simulation, the program's goroutines take turns. A turn ends only where the program decides: when
// the goroutine waits for another one or for time, yields or exits. It outlasts preemption, system calls
// and the garbage collector. Go's scheduler sees only the holder of the turn, and the runtime's own goroutines.
//
// The program's goroutines are those in sim.bubble, which provides the clock and the timers. There is one P,
// so this state needs no lock.
var sim struct {
	bubble *synctestBubble // nil: this process is no simulation
	holder guintptr
	turns  uint64
	failed bool   // a test has failed
	queued uint64 // the used length of simQueue

	yieldOdds uint64 // one in so many locks ends the turn

	order    simRand // for the order of goroutines, timers and select cases
	program  simRand // for math/rand and crypto/rand
	mapRand  uint64  // constant during a turn, so a cache that the collector empties shifts no random number
	pointers uint64  // the number of pointers that were hashed
}

// simQueue holds the goroutines that wait for a turn.
var simQueue [1 << 20]guintptr

const (
	simEpoch     = 1767225600e9 // 2026-01-01
	simTurnCost  = 500          // nanoseconds; a loop that polls lets time pass
	simStallOdds = 32           // one in so many yields at a lock is a stall, as when a thread loses its CPU
	simMaxStall  = 2e6          // nanoseconds
	simPoolTurns = 1 << 17      // turns between two cleanups of sync.Pool
	simRefused   = 77           // an exit code that package simtest knows
)

// simStart runs on the main goroutine, before any package of the program is initialized.
func simStart() {
	text := gogetenv("SIMGO_SEED")
	if text == "" {
		return
	}
	seed, err := strconv.ParseUint(text, 10, 64)
	if err != nil || gomaxprocs != 1 {
		fatal("a simulation needs a number in SIMGO_SEED, and GOMAXPROCS=1")
	}
	seeds := simRand(seed)
	sim.order, sim.program = simRand(seeds.next()), simRand(seeds.next())
	sim.yieldOdds = 16 << (seeds.next() % 8)
	numCPUStartup = 1
	maps.SimHash = simHash
	bubble := &synctestBubble{now: simEpoch, active: 1} // always active, so synctest wakes nobody
	sim.holder.set(getg())
	sim.bubble, getg().bubble = bubble, bubble
}

// Simulated reports whether this process is a simulation.
func Simulated() bool { return sim.bubble != nil }

// SimRefuse ends a simulation that tries something impossible in simulated time.
func SimRefuse() {
	switch {
	case sim.bubble == nil:
	case sim.failed:
		exit(1)
	default:
		exit(simRefused)
	}
}

// SimFailed keeps a later refusal from hiding a test's failure.
func SimFailed() { sim.failed = true }

// simulated reports whether the caller works for the simulated program. The collector takes a goroutine
// out of its bubble while it borrows it.
//
//go:nosplit
func simulated() bool { return sim.bubble != nil && getg().bubble != nil }

// simEnqueue keeps a runnable goroutine from Go's scheduler, if it must wait for a turn.
func simEnqueue(gp *g) bool {
	if sim.bubble == nil || gp.bubble == nil || gp == sim.holder.ptr() {
		return false
	}
	simQueue[sim.queued].set(gp)
	sim.queued++
	return true
}

func simParked(gp *g) {
	if sim.bubble == nil || gp.bubble == nil {
		return
	}
	if why := gp.waitreason; why.isIdleInSynctest() || why.isMutexWait() || why == waitReasonSyncWaitGroupWait {
		simEndTurn(gp)
	} else if why == waitReasonIOWait {
		SimRefuse() // a pipe or a terminal, whose other end may need a turn
	}
}

// simSwitch passes the turn to a coroutine.
func simSwitch(to *g) {
	if sim.bubble != nil {
		sim.holder.set(to)
	}
}

func simYield(gp *g) {
	casgstatus(gp, _Grunning, _Grunnable)
	dropg()
	sim.holder = 0
	simEnqueue(gp)
	simNextTurn()
	schedule()
}

func simEndTurn(gp *g) {
	if gp == sim.holder.ptr() {
		sim.holder = 0
		simNextTurn()
	}
}

// simNextTurn advances the clock until a goroutine can run, and lets the seed choose one.
func simNextTurn() {
	b := sim.bubble
	b.now += simTurnCost
	for b.timers.check(b.now, b); sim.queued == 0; b.timers.check(b.now, b) {
		next := b.timers.wakeTime()
		if next == 0 {
			fatal("all goroutines of the simulation are blocked")
		}
		b.now = max(b.now, next)
	}
	if sim.turns++; sim.turns%simPoolTurns == 0 && poolcleanup != nil {
		poolcleanup()
	}
	i := sim.order.next() % sim.queued
	sim.queued--
	sim.holder, simQueue[i] = simQueue[i], simQueue[sim.queued]
	sim.mapRand = sim.order.next()
	runqput(getg().m.p.ptr(), sim.holder.ptr(), true)
}

// SimBeforeLock now and then lets other goroutines overtake the caller.
func SimBeforeLock() {
	if !simulated() || sim.order.next()&(sim.yieldOdds-1) != 0 {
		return
	}
	if sim.order.next()%simStallOdds == 0 {
		timeSleep(int64(sim.order.next() % simMaxStall))
	} else {
		mcall(simYield)
	}
}
