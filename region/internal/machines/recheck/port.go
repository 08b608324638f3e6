package recheck

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"net/netip"
	"syscall"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// A source often fails because it restarts, and then it restarts its machines too. So ports are
// tried often at first.
const (
	firstPause  = 100 * time.Millisecond
	maxPause    = time.Second
	dialTimeout = time.Second
	maxPorts    = 8 // of one machine
)

// closedGrace is how long ports that were never seen open must refuse connections. Such a machine may
// not listen even while it runs, and a restart of its daemon must not end it. While its ports refuse,
// no request reaches another app.
const closedGrace = 10 * time.Second

// WaitClosed tries the TCP ports of a machine until it has evidence that the machine has ended, and
// then returns true: a port that was open refuses connections; or all ports refuse, and do so for a
// while, or one opens again. A timeout is no evidence, because the machine may be busy, or out of
// this host's reach. WaitClosed returns false when ctx ends. machines says how many are tried at once.
func WaitClosed(ctx context.Context, row *regionv1.Machine, machines int) bool {
	if trait.Shared(row.Metadata) {
		return waitPodClosed(ctx, tcpSockets(row), machines, connect)
	}
	grace := closedGrace
	// A restored row may have an older port than proxies have, so its daemon gets time to list it.
	if traits := trait.Of(row.Metadata); row.Health != regionv1.HealthStatus_HEALTH_STATUS_FAILING && traits.Check != "" && !traits.Restored {
		grace = 0 // its check has seen a port open
	}
	return waitClosed(ctx, tcpSockets(row), grace, connect)
}

func waitClosed(ctx context.Context, sockets []netip.AddrPort, grace time.Duration, connect func(context.Context, netip.AddrPort) error) bool {
	if len(sockets) == 0 {
		<-ctx.Done()
		return false
	}
	wasOpen := make([]bool, len(sockets))
	var closedAt time.Time // when all ports first refused
	for pause := firstPause; ; pause = min(pause+pause/8, maxPause) {
		refused := 0
		for i, socket := range sockets {
			switch err := connect(ctx, socket); {
			case err == nil && !closedAt.IsZero():
				return true
			case err == nil:
				wasOpen[i] = true
			case !errors.Is(err, syscall.ECONNREFUSED):
			case wasOpen[i]:
				return true
			default:
				refused++
			}
		}
		if refused == len(sockets) {
			if closedAt = cmp.Or(closedAt, time.Now()); time.Since(closedAt) >= grace {
				return true
			}
		}
		if backoff.Wait(ctx, pause) != nil {
			return false
		}
	}
}

// machinesPerSecond limits how many machines one process tries.
const machinesPerSecond = 500

// waitPodClosed counts only a port that it has seen open, because a network policy may refuse this
// replica and admit the proxies.
func waitPodClosed(ctx context.Context, sockets []netip.AddrPort, pods int, connect func(context.Context, netip.AddrPort) error) bool {
	round := time.Duration(max(pods, 1)) * time.Second / machinesPerSecond
	wasOpen := make([]bool, len(sockets))
	for pause := rand.N(round); backoff.Wait(ctx, pause) == nil; pause = max(round, maxPause) {
		for i, socket := range sockets {
			err := connect(ctx, socket)
			if wasOpen[i] && errors.Is(err, syscall.ECONNREFUSED) {
				return true
			}
			wasOpen[i] = wasOpen[i] || err == nil
		}
	}
	return false
}

// tcpSockets returns the TCP ports at the first address of a row.
func tcpSockets(row *regionv1.Machine) (out []netip.AddrPort) {
	first, ok := SocketOf(row, "", false)
	if !ok || !first.IsValid() {
		return nil
	}
	for _, s := range row.Services {
		if !isUDP(s) && len(out) < maxPorts {
			out = append(out, netip.AddrPortFrom(first.Addr(), uint16(s.Port)))
		}
	}
	return out
}

func connect(ctx context.Context, socket netip.AddrPort) error {
	return network.Probe(ctx, socket.String(), dialTimeout)
}
