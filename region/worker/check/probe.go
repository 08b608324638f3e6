package check

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
)

const (
	maxOutput = 512 // bytes of output that a result keeps

	// late is how long after its deadline a timeout shows that this process was not running, for
	// example on a frozen virtual machine. The answer may have come in time.
	late = time.Second
)

// A probe asks a machine once. ours means that the result is a fault of this process or host.
type probe func(ctx context.Context) (r Result, ours bool)

// An attempt asks a machine once, and returns an error if it gets no answer by the deadline.
type attempt func(ctx context.Context, deadline time.Time) (Result, error)

func newProbe(c Check, target netip.AddrPort) probe {
	switch c.Kind {
	case HTTP, HTTPS:
		return timed(c.Timeout, askHTTP(c, target))
	case GRPC:
		return timed(c.Timeout, askGRPC(c, target))
	case Command:
		return queued(commands, timed(c.Timeout, runCommand(c, target)))
	default:
		return timed(c.Timeout, askTCP(target, closeWithin))
	}
}

// timed gives each attempt its deadline, and turns its error into a result.
func timed(timeout time.Duration, try attempt) probe {
	return func(ctx context.Context) (Result, bool) {
		deadline := time.Now().Add(timeout)
		r, err := try(ctx, deadline)
		if err == nil {
			return r, false
		}
		r.Status = Failing
		var errno syscall.Errno
		var own failure
		switch {
		case errors.As(err, &errno) && slices.Contains(shortages, errno):
			r.Summary = "the worker cannot run the check: " + errno.Error()
			return r, true
		case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, context.DeadlineExceeded):
			r.Summary = "no answer in " + timeout.String()
			return r, time.Since(deadline) > late
		case errors.As(err, &own):
			r.Summary = string(own)
		case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF),
			errno == syscall.ECONNRESET, errno == syscall.EPIPE:
			r.Summary = "connection closed without an answer"
		case errno != 0:
			r.Summary = errno.Error()
		default:
			r.Summary, r.Output = "no valid answer", printable.Clip(err.Error(), maxOutput)
		}
		return r, false
	}
}

// shortages are the errors of a host that lacks file descriptors, memory, processes or ports.
var shortages = []syscall.Errno{
	syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM, syscall.ENOBUFS, syscall.EAGAIN, syscall.EADDRNOTAVAIL,
}

// failure is an error whose text is fit for a summary.
type failure string

func (f failure) Error() string { return string(f) }

// connected returns an attempt that calls talk with a new connection, which has the deadline. A check never
// reuses one, because an old connection still works when the machine no longer accepts new ones.
func connected(target netip.AddrPort, talk func(context.Context, net.Conn, time.Time) (Result, error)) attempt {
	return func(ctx context.Context, deadline time.Time) (Result, error) {
		dialer := net.Dialer{Deadline: deadline, KeepAlive: -1}
		conn, err := dialer.DialTCP(ctx, "tcp", netip.AddrPort{}, target)
		if err != nil {
			return Result{}, err
		}
		defer conn.Close()
		defer context.AfterFunc(ctx, func() { conn.Close() })()
		if err := conn.SetDeadline(deadline); err != nil {
			return Result{}, err
		}
		return talk(ctx, conn, deadline)
	}
}
