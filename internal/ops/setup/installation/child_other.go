//go:build !linux

package installation

import "syscall"

// endWithParent does nothing: only Linux ends a child with its parent.
func endWithParent() *syscall.SysProcAttr { return &syscall.SysProcAttr{} }
