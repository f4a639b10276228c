// Package exitcode attaches exit codes to errors.
package exitcode
