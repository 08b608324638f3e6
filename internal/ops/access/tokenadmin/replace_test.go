package tokenadmin

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

func TestOnlyAHostThatIsGoneIsReplacedWithoutForce(t *testing.T) {
	node := Order{Role: config.RoleRegion, Region: "iad"}
	edge := Order{Role: config.RoleEdge, Home: "iad"}
	for _, c := range []struct {
		order     Order
		listed    string // the role and region of the host with the name
		states    string // at each question; the last one stays, and "-" is no answer
		unstarted bool
		want      string // part of the error
	}{
		{order: node, listed: "region iad", states: "ready", want: "iad/h is running at 192.0.2.1:1"},
		{order: node, listed: "region iad", states: "suspected", want: "is running"},
		{order: node, listed: "region iad", states: "ready ready suspected dead", want: "<nil>"},
		{order: node, listed: "region fra", states: "ready", want: "<nil>"},
		{order: node, listed: "edge iad", states: "ready", want: "<nil>"},
		{order: node, states: "-", want: "cannot tell"},
		{order: node, states: "-", unstarted: true, want: "<nil>"},
		{order: Order{Role: config.RoleGlobal}, listed: "global ", states: "unready", want: "global/h is running"},
		{order: Order{Role: config.RoleRouter}, listed: "router ", states: "ready", want: "router/h is running"},
		{order: edge, listed: "edge iad", states: "ready", unstarted: true, want: "is running at 192.0.2.1:1 with the home iad"},
		{order: edge, listed: "edge iad", states: "unreachable", want: "<nil>"},
		{order: edge, listed: "edge ", states: "unreachable", want: "<nil>"},
		{order: edge, listed: "edge fra", states: "unreachable", want: "give --region fra"},
		{order: Order{Role: config.RoleEdge}, listed: "edge fra", states: "unreachable", want: "give --region fra"},
	} {
		id := token.Token{Fleet: "acme", Role: c.order.Role, Region: c.order.Region}.Identity("h")
		r := replacement{Order: c.order, old: Member{Holder: identity.NewHolder(id, "key"), Unstarted: c.unstarted}}
		states := strings.Fields(c.states)
		r.pause = func(context.Context, time.Duration) error {
			states = states[min(1, len(states)-1):]
			return nil
		}
		r.hosts = func(context.Context) (overview.HostList, error) {
			if states[0] == "-" {
				return overview.HostList{}, errors.New("no answer")
			}
			role, region, _ := strings.Cut(c.listed, " ")
			process := overview.HostRole{Role: role, Region: region, Address: "192.0.2.1:1", State: states[0]}
			return overview.HostList{Hosts: []overview.Host{{Name: "h", Roles: []overview.HostRole{process}}}}, nil
		}
		if got := fmt.Sprint(r.check(t.Context())); !strings.Contains(got, c.want) {
			t.Errorf("%s is %s: got %s, want %s", c.listed, c.states, got, c.want)
		}
	}
}
