// Package cmdutil has what commands share: connection flags, layered settings, argument checks,
// completion and the log.
package cmdutil
