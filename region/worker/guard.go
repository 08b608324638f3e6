package worker

import (
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/worker/check"
)

// missingFor is how long the port of a missing machine must be closed before the machine ends.
const missingFor = 5 * time.Minute

// portCheck is the state of a machine whose own check is unknown: its source no longer lists it, or
// has not been able to describe it since the daemon started.
type portCheck struct {
	row    *regionv1.Machine // as it was
	closed time.Time         // since when its port has refused connections; zero if it accepts them
}

// endOrHold ends the machines that the list of s lacks; s had `own` machines. If the source has
// just come back, and lacks all or most, it may have forgotten them. Then those that get traffic
// stay, and their ports are checked.
func (h *host) endOrHold(s *sourceState, gone []*entry, own int, now time.Time) {
	empty := !slices.ContainsFunc(s.list, func(m Machine) bool { return m.Err == nil })
	suspicious := s.interrupted && !s.Trusted && (empty || fleet.IsBulkRemoval(len(gone), own))
	for _, e := range gone {
		row := h.rows[e.id]
		if !suspicious || row.GetState() != started || e.lost != nil {
			h.drop(e, now)
			continue
		}
		if e.missing = true; e.port == nil {
			e.checkPort(row)
		}
	}
}

// checkPort keeps a machine at its row, and checks only whether its port is open.
func (e *entry) checkPort(row *regionv1.Machine) {
	e.port, e.want, e.probe = &portCheck{row: withoutPortResult(row)}, row, probe{}
	if target, ok := socketOf(row, "", false); ok {
		e.probe = probe{check: check.Check{Kind: check.TCP}, target: target, boot: -1}
	}
}

// portResult begins the result of a machine whose port is closed.
const portResult = "only its port is checked: "

// withoutPortResult returns a row without the failure that the port check of an earlier process wrote.
func withoutPortResult(row *regionv1.Machine) *regionv1.Machine {
	if strings.HasPrefix(trait.Of(row.Metadata).Result, portResult) {
		return withResult(row, 0, "")
	}
	return row
}

// checked takes a result of the port's check, and returns the row that the machine should have.
func (p *portCheck) checked(r check.Result, now time.Time) *regionv1.Machine {
	if r.Status != check.Failing {
		p.closed = time.Time{}
		return p.row
	}
	if p.closed.IsZero() {
		p.closed = now
	}
	return withResult(p.row, failing, shorten(portResult+r.Summary))
}

// withResult returns a copy of a row with another health.
func withResult(row *regionv1.Machine, health regionv1.HealthStatus, result string) *regionv1.Machine {
	row, traits := writable(row), trait.Of(row.Metadata)
	row.Health, traits.Result, traits.Output = health, result, ""
	if metadata, err := trait.Set(row.Metadata, traits); err == nil {
		row.Metadata = metadata
	}
	return row
}

// expireMissing ends each missing machine whose port has been closed for long, or belongs to a
// listed machine now. It also ends a copy that was taken over and never listed.
func (h *host) expireMissing(now time.Time) {
	var missing []*entry
	for _, e := range h.entries {
		if e.missing {
			missing = append(missing, e)
		} else if !e.reserved.IsZero() && now.After(e.reserved) {
			h.drop(e, now)
		}
	}
	if len(missing) == 0 {
		return
	}
	taken := map[socket]bool{}
	for _, e := range h.entries {
		if !e.missing && e.described {
			for _, s := range sockets(e.want) {
				taken[s] = true
			}
		}
	}
	for _, e := range missing {
		closed := e.port.closed
		if !closed.IsZero() && now.Sub(closed) >= missingFor ||
			slices.ContainsFunc(sockets(e.want), func(s socket) bool { return taken[s] }) {
			h.drop(e, now)
		}
	}
}

type socket struct {
	address string
	port    uint32
	udp     bool
}

func sockets(row *regionv1.Machine) (out []socket) {
	for _, a := range row.Addresses {
		for _, s := range row.Services {
			out = append(out, socket{a, s.Port, isUDP(s)})
		}
	}
	return out
}
