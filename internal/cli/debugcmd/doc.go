// Package debugcmd has the commands for diagnosis: debug and torture.
package debugcmd
