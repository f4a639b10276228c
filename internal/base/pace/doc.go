// Package pace limits bytes per second with x/time/rate, and has the cancellable sleep and the backoff.
package pace
