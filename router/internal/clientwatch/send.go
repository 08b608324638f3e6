package clientwatch

import (
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/claim/watchbundle"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/watch"
	"github.com/firebreak-dev/firebreak/router/watch/transit"
)

// sender sends the messages of one client. Not safe for concurrent use.
type sender struct {
	send    func(*routerv1.WatchResponse) error
	bundles *watchbundle.Writer[*routerv1.WatchResponse] // nil unless the client has asked for bundles
	transit *transit.Client
}

func newSender(hello *routerv1.WatchHello, send func(*routerv1.WatchResponse) error, timer *transit.Client) *sender {
	s := &sender{send: send, transit: timer}
	if hello.GetBundles() {
		s.bundles = watchbundle.NewRouterWriter(send)
		s.send = s.bundles.Add
	}
	return s
}

// sendAll sends the messages of one step.
func (s *sender) sendAll(messages []watch.Message) error {
	for i := range messages {
		if err := s.add(&messages[i]); err != nil {
			return err
		}
	}
	if s.bundles == nil {
		return nil
	}
	return s.bundles.Flush()
}

func (s *sender) add(m *watch.Message) error {
	if added, err := s.addPacked(m); added {
		return err
	}
	resp := m.Response()
	s.transit.Sending(resp, time.Now)
	return s.send(resp)
}

// addPacked copies a machine into the bundle without decoding it, if it can.
func (s *sender) addPacked(m *watch.Message) (added bool, err error) {
	if s.bundles == nil || m.Other != nil {
		return false, nil
	}
	if _, id := m.Machine.Name(); s.transit.MayTime(m.Region, id) {
		return false, nil
	}
	entry := watchbundle.RouterMachine{
		App: string(m.App), Region: string(m.Region), Machine: string(m.Machine),
		Position: m.Position, WorkerPosition: m.AsOf, OnTrial: m.OnTrial,
	}
	room := make([]byte, 0, 1<<10) // on the stack
	return s.bundles.AddEncoded(entry.Append(room))
}
