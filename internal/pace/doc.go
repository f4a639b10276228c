// Package pace has the rate limiter, the cancellable sleep and the backoff.
package pace
