package worker

import (
	"cmp"
	"time"
)

// Validate returns the problems that a new daemon would have with a list of a source. It does no I/O.
// The address is that of Config. If it is empty, machines on loopback pass, because the node may
// advertise loopback too.
func Validate(s Source, list []Machine, address string) []Problem {
	h := newHost([]Source{s})
	h.setPlace(place{region: "region", worker: "worker", address: cmp.Or(address, "127.0.0.1")})
	h.sourceListed(s.Name, list, 0)
	h.advance(time.Time{})
	return h.problems()
}
