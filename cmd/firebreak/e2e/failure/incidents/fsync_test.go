//go:build integration

package incidents

import (
	"fmt"
	"os"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// syncDelay delays each fsync of the processes of a host. The kernel reports these calls to the
// test (seccomp_unotify(2)), so it also slows those that Go makes without libc.
type syncDelay struct {
	delay    atomic.Int64 // a time.Duration
	listener *os.File
}

// newSyncDelay applies to the calling thread, and to the processes that it starts. It ends with the
// last of them.
func newSyncDelay() (*syncDelay, error) {
	const isCall = unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the number of the call
		{Code: isCall, K: unix.SYS_FSYNC, Jt: 2},
		{Code: isCall, K: unix.SYS_FDATASYNC, Jt: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	fd, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_NEW_LISTENER, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return nil, fmt.Errorf("watch fsync: %w", errno)
	}
	d := &syncDelay{listener: os.NewFile(fd, "seccomp")}
	go d.serve(int32(fd))
	return d, nil
}

func (d *syncDelay) set(delay time.Duration) { d.delay.Store(int64(delay)) }

// The structs seccomp_notif and seccomp_notif_resp of Linux.
type (
	syncCall struct {
		id uint64
		_  [72]byte
	}
	syncAnswer struct {
		id    uint64
		_     [12]byte
		flags uint32
	}
)

func (d *syncDelay) serve(fd int32) {
	defer d.listener.Close()
	for {
		events := []unix.PollFd{{Fd: fd, Events: unix.POLLIN}}
		if _, err := unix.Poll(events, -1); err == nil && events[0].Revents&unix.POLLIN == 0 {
			return
		}
		var call syncCall
		if events[0].Revents&unix.POLLIN != 0 && d.ioctl(unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(&call)) {
			time.AfterFunc(time.Duration(d.delay.Load()), func() {
				d.ioctl(unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&syncAnswer{id: call.id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}))
			})
		}
	}
}

// ioctl reports whether a request has succeeded. It fails if a signal has ended the call.
func (d *syncDelay) ioctl(request uintptr, arg unsafe.Pointer) (ok bool) {
	if conn, err := d.listener.SyscallConn(); err == nil {
		_ = conn.Control(func(fd uintptr) { // fails if the listener is closed
			_, _, errno := unix.Syscall(unix.SYS_IOCTL, fd, request, uintptr(arg))
			ok = errno == 0
		})
	}
	return ok
}
