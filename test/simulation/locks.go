//go:build simulation

package simulation

import (
	"strings"
	_ "unsafe" // for go:linkname
)

// A bubble's time passes only while all its goroutines wait for each other or for time,
// and one that waits for a lock does not count: its holder could be outside. Ours never
// is, and holders wait for time: franz-go's members while they join, etcd's answers, a
// round of handovers. So the runtime is told that a wait for a lock is as good. The
// linker allows that with -checklinkname=0 only.

//go:linkname idleInSynctest runtime.isIdleInSynctest
var idleInSynctest [64]bool

//go:linkname waitReasons runtime.waitReasonStrings
var waitReasons [64]string

func init() {
	for i, found := 0, 0; found < 3; i++ {
		if strings.HasPrefix(waitReasons[i], "sync.Mutex.") || strings.HasPrefix(waitReasons[i], "sync.RWMutex.") {
			idleInSynctest[i] = true
			found++
		}
	}
}
