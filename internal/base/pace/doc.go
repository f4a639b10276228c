// Package pace limits bytes per second with x/time/rate, and has the cancellable sleep, the backoff, and an
// estimate of how long an operation takes when it does not queue.
package pace
