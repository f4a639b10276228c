package torture

import "syscall"

// childAttributes keep a Ctrl-C from a node. It outlives this process if that is killed.
func childAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
