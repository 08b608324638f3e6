package standby_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/standby"
)

// view parses nodes such as "a:gateway,dead". The first is this node. Those that are dead or stopped
// have been so for the given time.
func view(text string, downFor time.Duration) (v standby.View) {
	for i, word := range strings.Fields(text) {
		name, flags, _ := strings.Cut(word, ":")
		has := func(flag string) bool { return strings.Contains(flags, flag) }
		n := standby.Node{Name: fleet.Worker(name), HasRow: !has("empty"), Stopped: has("stopped"), Draining: has("draining")}
		n.Alive = !has("dead") && !n.Stopped
		n.Ready = n.Alive && !has("unready")
		if !n.Alive {
			n.DownFor = downFor
		}
		if has("spot") {
			n.Name = fleet.Worker(fleet.ShortLivedName(name, "key"))
		}
		if has("gateway") {
			n.Address = name[:1]
			n.Announced = n.Alive
		}
		if i == 0 {
			v.Self = n
			v.Newcomer = has("newcomer")
		} else {
			v.Others = append(v.Others, n)
		}
	}
	return v
}

func TestAStandbyChangesItsRoleInItsTurn(t *testing.T) {
	const two = " x:gateway y:gateway"
	type views map[int]string // by the second from which each holds
	type seconds []int
	for name, tt := range map[string]struct {
		views views
		want  seconds // of the takeover, the step down, and so on
	}{
		"a new region":                 {views{0: "a:empty"}, seconds{0}},
		"its third host":               {views{0: "z" + two}, seconds{0}},
		"first":                        {views{0: "a b c" + two}, seconds{2}},
		"third":                        {views{0: "c a b" + two}, seconds{12}},
		"two are missing":              {views{0: "b a c x:gateway"}, seconds{2}},
		"dead nodes have no turn":      {views{0: "c a:dead b" + two}, seconds{7}},
		"a draining node is last":      {views{0: "a:draining b" + two}, seconds{7}},
		"three gateways":               {views{0: "a z:gateway" + two}, nil},
		"another was first":            {views{0: "b a" + two, 3: "b a:gateway" + two}, nil},
		"a dead gateway":               {views{0: "a z:gateway,dead" + two}, seconds{30}},
		"a dead short-lived one":       {views{0: "a z:gateway,dead,spot" + two}, seconds{30}},
		"a stopped short-lived one":    {views{0: "a z:gateway,stopped,spot" + two}, seconds{0}},
		"a restart":                    {views{0: "a z:gateway,stopped" + two, 29: "a z:gateway" + two}, nil},
		"most nodes are dead":          {views{0: "a:unready x:gateway,dead y:gateway,dead z:gateway,dead"}, seconds{40}},
		"it has never met its region":  {views{0: "a:unready,empty"}, nil},
		"a newcomer that is alone":     {views{0: "a:unready,newcomer"}, seconds{0}},
		"a newcomer beside gateways":   {views{0: "a:unready,newcomer" + two}, seconds{10}},
		"the replaced one returns":     {views{0: "a z:gateway,dead" + two, 100: "a z:gateway" + two}, seconds{30, 130}},
		"which waits longer":           {views{0: "z:gateway a:gateway" + two}, seconds{0, 46}},
		"and is needed again":          {views{0: "z:gateway a:gateway" + two, 100: "z" + two}, seconds{0, 46, 100}},
		"the fourth is not ready":      {views{0: "z:gateway a:gateway,unready" + two}, seconds{0}},
		"the fourth is about to leave": {views{0: "z:gateway a:gateway,draining" + two}, seconds{0, 51}},
	} {
		var core standby.Core
		var got seconds
		since := 0
		for second := range 600 {
			if tt.views[second] != "" {
				since = second
			}
			v := view(tt.views[since], time.Duration(second-since)*time.Second)
			if core.Due(time.Duration(second)*time.Second, v) {
				core.Switch(v)
				got = append(got, second)
			}
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: changes its role in the seconds %v, want %v", name, got, tt.want)
		}
	}
}

// Each node sees the others as they were a second earlier.
func TestFiftyHostsEndWithThreeGateways(t *testing.T) {
	for name, tt := range map[string]struct {
		gateways int // so many of the last nodes start as gateways
		explicit int // so many of those are no standbys
		passive  int // so many of the first nodes are no standbys
	}{
		"none at first":                  {},
		"all at first":                   {gateways: 50},
		"two never step down":            {gateways: 10, explicit: 2},
		"the first ones never take over": {gateways: 1, passive: 20},
	} {
		nodes := make([]standby.Node, 50)
		cores := make([]standby.Core, 50)
		setRole := func(i int, gateway bool) {
			nodes[i] = view(fmt.Sprintf("w%02d", i), 0).Self
			if gateway {
				nodes[i] = view(fmt.Sprintf("w%02d:gateway", i), 0).Self
			}
		}
		for i := range nodes {
			setRole(i, i >= 50-tt.gateways)
		}
		count := tt.gateways
		for second := range 300 {
			before := slices.Clone(nodes)
			for i := tt.passive; i < len(nodes)-tt.explicit; i++ {
				v := standby.View{Self: before[i], Others: slices.Concat(before[:i], before[i+1:])}
				if cores[i].Due(time.Duration(second)*time.Second, v) {
					setRole(i, cores[i].Switch(v))
				}
			}
			last := count
			count = len(slices.DeleteFunc(slices.Clone(nodes), func(n standby.Node) bool { return !n.Announced }))
			if count < min(last, 3) || count > max(last, 3) {
				t.Fatalf("%s: from %d gateways to %d in second %d", name, last, count, second)
			}
		}
		if count != 3 {
			t.Errorf("%s: %d gateways", name, count)
		}
	}
}

func TestReportsNameLiveGatewaysFirst(t *testing.T) {
	for nodes, want := range map[string]string{
		"a:gateway,dead b:gateway,dead c:gateway,dead d e:gateway f:gateway g:gateway": "efga",
		"a:gateway,dead,spot b:gateway": "b",
		"a1:gateway,dead a2:gateway":    "a2", // they have one address
	} {
		got := ""
		for _, g := range standby.Reported(view("self "+nodes, 0).Others) {
			got += string(g.Node)
		}
		if got != want {
			t.Errorf("%s: %q, want %q", nodes, got, want)
		}
	}
}

func TestADeadHostLosesItsSayInTheLocality(t *testing.T) {
	if !view("a:dead", 5*time.Minute).Self.HasSayInLocality() {
		t.Error("a host that reboots has no say")
	}
	if view("a:dead", time.Hour).Self.HasSayInLocality() || view("a:dead,spot", 0).Self.HasSayInLocality() {
		t.Error("a host that is gone has a say")
	}
}
