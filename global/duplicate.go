package global

import (
	"cmp"
	"slices"
	"sync"
	"time"

	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

const maxDuplicates = 1024 // sessions in a status

// sessionSpans finds gateways that run twice. The only node of a region has no peer that could notice
// its copy, and routers reach only one of the two. The zero value is ready. Safe for concurrent use.
type sessionSpans struct {
	mu  sync.Mutex
	all map[*globalv1.GatewaySession]span
}

// span is the time in which the process of a session has certainly run, by the monotonic clock. A dead
// process may still have a connection, so only the tokens that it has confirmed count.
type span struct{ opened, confirmed time.Duration }

// overlaps reports whether each process has confirmed a token that was sent after the other had started.
func (s span) overlaps(o span) bool { return s.confirmed > o.opened && o.confirmed > s.opened }

// open adds a session until the returned function is called.
func (s *sessionSpans) open(session *globalv1.GatewaySession, now time.Duration) (end func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all == nil {
		s.all = map[*globalv1.GatewaySession]span{}
	}
	s.all[session] = span{opened: now}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.all, session)
	}
}

// confirm records that a session has confirmed a token that was sent at a time.
func (s *sessionSpans) confirm(session *globalv1.GatewaySession, sent time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if have, ok := s.all[session]; ok {
		have.confirmed = max(have.confirmed, sent)
		s.all[session] = have
	}
}

// duplicates returns the sessions that overlap with one of another process with the same name.
func (s *sessionSpans) duplicates() (out []*globalv1.GatewaySession) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for a, spanOfA := range s.all {
		for b, spanOfB := range s.all {
			if isNamesake(a, b) && spanOfA.overlaps(spanOfB) {
				out = append(out, a)
				break
			}
		}
	}
	slices.SortFunc(out, func(a, b *globalv1.GatewaySession) int {
		return cmp.Or(cmp.Compare(a.GetNode(), b.GetNode()), cmp.Compare(startOf(a), startOf(b)))
	})
	return out
}

func isNamesake(a, b *globalv1.GatewaySession) bool {
	return a.GetNode() == b.GetNode() && startOf(a) != startOf(b)
}

func startOf(s *globalv1.GatewaySession) int64 { return s.GetInstance().GetStartedUnixMs() }
