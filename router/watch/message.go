package watch

import (
	"cmp"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
)

// Message is one message for a client. A machine stays packed, so a bundle can take it without decoding it.
type Message struct {
	App     fleet.App
	Region  fleet.Region
	Machine packed.Machine          // None if Other is set
	Other   *routerv1.WatchResponse // has the event, unless that is Machine
	AsOf    claim.Position          // of the machine's worker
	OnTrial bool
}

// Response returns the message as it is sent alone.
func (m *Message) Response() *routerv1.WatchResponse {
	resp := m.Other
	if resp == nil {
		resp = &routerv1.WatchResponse{Event: &routerv1.WatchResponse_Machine{Machine: m.Machine.Unpack()}}
	}
	resp.App = string(m.App)
	resp.Region = string(m.Region)
	resp.WorkerPosition = m.AsOf.Proto()
	resp.OnTrial = m.OnTrial
	return resp
}

// worker returns the worker of the machine that the message is about, or "".
func (m *Message) worker() fleet.Worker {
	if m.Other == nil {
		return keyOf(m.Machine).Worker
	}
	return fleet.Worker(cmp.Or(m.Other.GetGone().GetWorker(), m.Other.GetHeld().GetWorker(), m.Other.GetMachine().GetWorker()))
}

// TakeMessages returns the messages to send to the client, and clears them. The session reuses the slice
// for its next messages.
func (s *Session) TakeMessages() []Message {
	out := s.out
	s.out = s.out[:0]
	return out
}

// ReleaseBuffer frees the memory that TakeMessages keeps.
func (s *Session) ReleaseBuffer() {
	if len(s.out) == 0 {
		s.out = nil
	}
}
