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
	}
	return s
}

// sendAll sends the messages of one step. A single one needs no bundle.
func (s *sender) sendAll(messages []watch.Message) error {
	if s.bundles == nil || len(messages) == 1 {
		for i := range messages {
			if err := s.send(s.response(&messages[i])); err != nil {
				return err
			}
		}
		return nil
	}
	var entry []byte
	for i := range messages {
		var err error
		if m := &messages[i]; s.staysPacked(m) {
			entry = appendPacked(entry[:0], m)
			err = s.bundles.AddEncoded(entry)
		} else {
			err = s.bundles.Add(s.response(m))
		}
		if err != nil {
			return err
		}
	}
	return s.bundles.Flush()
}

func (s *sender) response(m *watch.Message) *routerv1.WatchResponse {
	resp := m.Response()
	s.transit.Sending(resp, time.Now)
	return resp
}

// staysPacked reports whether a message is a machine that a bundle can take without decoding it.
func (s *sender) staysPacked(m *watch.Message) bool {
	_, id := m.Machine.Name()
	return m.Other == nil && !s.transit.MayTime(m.Region, id)
}

func appendPacked(b []byte, m *watch.Message) []byte {
	entry := watchbundle.RouterMachine{
		App: string(m.App), Region: string(m.Region), Machine: string(m.Machine),
		WorkerPosition: m.AsOf, OnTrial: m.OnTrial,
	}
	return entry.Append(b)
}
