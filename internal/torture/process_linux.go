package torture

import "syscall"

// childAttributes keep a Ctrl-C from a node, and end it with this process.
func childAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
}
