package global

import (
	"cmp"
	"slices"
	"time"

	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

const maxDuplicates = 1024 // sessions in a status

// overlaps reports whether two processes with one name have run at the same time: each has confirmed a
// token that was sent after the other's session had opened. A dead process may still have a connection,
// so only confirmed tokens count.
func (s *session) overlaps(o *session) bool {
	isNamesake := s.reporter == o.reporter && s.instance.GetStartedUnixMs() != o.instance.GetStartedUnixMs()
	return isNamesake && s.lastConfirmed() > o.opened && o.lastConfirmed() > s.opened
}

func (s *session) lastConfirmed() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.confirmed
}

// duplicates returns the sessions of gateways that run twice. The only node of a region has no peer that
// could notice its copy, and routers reach only one of the two.
func (s *shard) duplicates() (out []*globalv1.GatewaySession) {
	all := s.gateways.sessions()
	slices.SortFunc(all, func(a, b *session) int {
		return cmp.Or(cmp.Compare(a.reporter, b.reporter), cmp.Compare(a.instance.GetStartedUnixMs(), b.instance.GetStartedUnixMs()))
	})
	for _, g := range all {
		if slices.ContainsFunc(all, g.overlaps) {
			out = append(out, &globalv1.GatewaySession{Region: string(s.region), Node: string(g.reporter), Instance: g.instance})
		}
	}
	return out
}
