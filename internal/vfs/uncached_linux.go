package vfs

import "syscall"

const oDirect = syscall.O_DIRECT
