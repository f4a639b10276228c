// Package backupcmd has the backup commands.
package backupcmd
