package recheck

import (
	"context"
	"errors"
	"math"
	"net/netip"
	"syscall"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/beat"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/worker/check"
)

// FollowPorts watches the TCP ports of a machine until ctx ends. It calls report(true) each time that an
// open port has closed, and report(false) once the check c has had the time to fail because of that.
// On this host it also sees a port that has closed and opened between two looks, because its socket is new.
// machines says how many are watched at once.
func FollowPorts(ctx context.Context, row *regionv1.Machine, c check.Check, machines int, report func(closedLately bool)) {
	sockets := tcpSockets(row)
	mayBeHere := !trait.Of(row.Metadata).Fixed
	pause := maxPause * time.Duration(1+machines/machinesPerSecond)
	memory := patience.ClosedPort + time.Duration(max(c.Failures, 2))*c.Interval
	holders := make([]uint64, len(sockets))
	var closedAt time.Time
	for len(sockets) > 0 {
		for i, socket := range sockets {
			holder, known := holderOf(ctx, socket, mayBeHere)
			if !known {
				continue
			}
			if holders[i] != nobody && holders[i] != holder {
				closedAt = time.Now()
				report(true)
			}
			holders[i] = holder
		}
		if !closedAt.IsZero() && time.Since(closedAt) > memory {
			closedAt = time.Time{}
			report(false)
		}
		if backoff.Wait(ctx, beat.Until(pause)) != nil {
			return
		}
	}
}

// The holders of a port that are no socket of this host.
const (
	nobody   uint64 = 0
	somebody uint64 = math.MaxUint64
)

// holderOf returns who listens at a port. A timeout says nothing, because the machine may be busy.
func holderOf(ctx context.Context, socket netip.AddrPort, mayBeHere bool) (holder uint64, known bool) {
	if listener := network.Listener(socket); listener != 0 && mayBeHere {
		return listener, true
	}
	if err := connect(ctx, socket); err != nil {
		return nobody, errors.Is(err, syscall.ECONNREFUSED)
	}
	return somebody, true
}

// IsRefused reports whether the result of a network check shows that its port is closed.
func IsRefused(r check.Result) bool { return r.Summary == syscall.ECONNREFUSED.Error() }
