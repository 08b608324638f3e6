// Package connection finds out whether a server still works on requests, from the kernel's data about its TCP
// connections. It knows no protocol, and needs no privilege.
//
// A proxy may keep idle connections for minutes, so an open connection alone proves nothing. Await tells the two
// apart by which side has sent last. That is not certain, so Server.IsFinishing covers the rest after the stop signal.
package connection

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

const (
	lookEvery = 250 * time.Millisecond

	// quietAfter is the silence after which an answer counts as complete.
	quietAfter = 3 * time.Second
)

type socket = *netlink.InetDiagTCPInfoResp

// Await waits until the servers in this process's network namespace have answered on the connections that are
// open now, or until ctx ends. If any is busy, it first calls report with their number. It returns how many are left.
func Await(ctx context.Context, report func(busy int)) (int, error) {
	var before []netlink.SocketID
	for first := true; ; first = false {
		all, err := sockets()
		if err != nil {
			return 0, err
		}
		now := busy(all)
		if !first { // clients in the container's own network may connect until it stops
			now = slices.DeleteFunc(now, func(id netlink.SocketID) bool {
				return !slices.ContainsFunc(before, func(old netlink.SocketID) bool { return old.Cookie == id.Cookie })
			})
		}
		if len(now) == 0 {
			return 0, nil
		}
		if first {
			report(len(now))
		}
		if backoff.Wait(ctx, lookEvery) != nil {
			return len(now), nil
		}
		before = now
	}
}

func sockets() (all []socket, err error) {
	for _, family := range []uint8{syscall.AF_INET, syscall.AF_INET6} {
		some, err := netlink.SocketDiagTCPInfo(family)
		if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) && family == syscall.AF_INET { // a kernel may lack IPv6
			return nil, fmt.Errorf("list the connections: %w", err)
		}
		all = append(all, some...)
	}
	return all, nil
}

// busy returns the connections from outside on which a client waits for an answer, or gets one.
func busy(all []socket) (ids []netlink.SocketID) {
	listens := map[uint16]bool{}
	for _, s := range all {
		if s.InetDiagMsg.State == netlink.TCP_LISTEN {
			listens[s.InetDiagMsg.ID.SourcePort] = true
		}
	}
	for _, s := range all {
		id := s.InetDiagMsg.ID
		fromOutside := s.InetDiagMsg.State == netlink.TCP_ESTABLISHED && listens[id.SourcePort] && !id.Destination.IsLoopback()
		if fromOutside && s.TCPInfo != nil && isBusy(s.TCPInfo) {
			ids = append(ids, id)
		}
	}
	return ids
}

// isBusy compares the milliseconds since data was last received and sent.
func isBusy(t *netlink.TCPInfo) bool {
	unanswered := t.Last_data_recv < t.Last_data_sent || t.Bytes_received > 0 && t.Bytes_sent == 0
	answering := t.Notsent_bytes > 0 || time.Duration(t.Last_data_sent)*time.Millisecond < quietAfter
	return unanswered || answering
}
