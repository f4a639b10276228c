// Package watchdog notices loops that have stopped.
package watchdog
