package s3test

import "syscall"

// endWithParent keeps a server from outliving a test that panics or is killed.
func endWithParent() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
