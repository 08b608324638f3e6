package watch_test

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func onSpot(interest uint64, app, host, address string) *regionv1.WatchResponse {
	msg := machine(interest, app+"-"+host, 1)
	m := msg.GetMachine()
	m.App = app
	m.Worker = fleet.ShortLivedName(host, "key")
	m.Addresses = []string{address}
	m.Services = []*regionv1.Service{{Port: 80}}
	return msg
}

func TestAKeptMachineLosesItsSocketToAnotherAppOfASuccessor(t *testing.T) {
	for name, rivalFirst := range map[string]bool{"the rival comes first": true, "the rival comes later": false} {
		t.Run(name, func(t *testing.T) {
			g := newGateways(t)
			g.Add(2, "api", at(0))
			connect := func() (api, web uint64) {
				g.Connected()
				requests := g.TakeRequests()
				return requests[0].GetAdd().GetId(), requests[1].GetAdd().GetId()
			}
			_, web := connect()
			feed(t, g.Region, ready, begin(web),
				onSpot(web, "web", "a", "x"), onSpot(web, "web", "b", "y"), onSpot(web, "web", "c", "z"), synced(web))

			api, web := connect()
			suspect := onSpot(api, "api", "e", "y")
			suspect.GetMachine().Suspect = true
			ofAPI := []*regionv1.WatchResponse{begin(api), onSpot(api, "api", "d", "x"), suspect, synced(api)}
			ofWeb := []*regionv1.WatchResponse{begin(web), onSpot(web, "web", "f", "z"), synced(web)}
			feed(t, g.Region, unready)
			if rivalFirst {
				feed(t, g.Region, append(ofAPI, ofWeb...)...)
			} else {
				feed(t, g.Region, append(ofWeb, ofAPI...)...)
			}
			g.want("web-b@y web-c@z web-f@z")
		})
	}
}
