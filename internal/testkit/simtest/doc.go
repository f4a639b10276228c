// Package simtest runs each test of a package as a simulation: in a process of its own, in which time and TCP
// are simulated and a seed decides the order of goroutines and every random number. Files are real.
// A package opts in with
//
//	func TestMain(m *testing.M) { simtest.Main(m) }
//
// Simulations need the overlay of simgo, which `make test` uses. Without it, or with RAFTSMAN_DRIVER=tcp,
// the same tests run in real time over TCP. So does a test that calls RealTime, starts a process, waits for
// a pipe, or uses UDP or testing/synctest.
//
// # Sources of chance
//
//   - Goroutines take turns in an order that the seed draws. A turn ends when the goroutine waits,
//     yields or exits, and outlasts preemption and system calls.
//   - One in 16 to 2,048 locks, by seed, ends the turn. Some of those stall the goroutine for up to
//     2 ms.
//   - A turn costs 0.5 µs. When no goroutine can run, the clock jumps to the next timer. Written files
//     get this time.
//   - select, simultaneous timers, math/rand, crypto/rand, the hashes of maps and TCP's latencies draw
//     from the seed. A pointer is hashed by its order of first use.
//   - The garbage collector runs as usual, but pools are emptied after a number of turns, and
//     finalizers never run.
//   - The process id and the host name are constants.
//
// # Limits
//
//   - A seed replays for the same code, Go version, architecture, limit of open files and RAFTSMAN_
//     variables. Tests with real files also see the machine's free space and memory.
//   - Goroutines never run at the same time, so data races need the race detector.
//   - A goroutine that spins without a lock or a yield, or blocks in a system call, stops the
//     simulation until a timeout in real time.
//   - The overlay fits Go 1.27, and no toolchain that the go command has downloaded.
//     RAFTSMAN_DRIVER=simulated makes any other Go an error.
//
// To move to a new Go release, change checkedRelease in simgo, and run "make test" and "make replay". If two
// histories differ, look shortly before the first different line for something that depends on an
// address, the collector or the kernel.
package simtest
