package standby_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/region/standby"
)

// view parses nodes such as "a:gateway,dead". The first is this node.
func view(text string) (v standby.View) {
	for i, word := range strings.Fields(text) {
		name, flags, _ := strings.Cut(word, ":")
		has := func(flag string) bool { return strings.Contains(flags, flag) }
		n := standby.Node{Name: fleet.Worker(name), Gateway: has("gateway"), Alive: !has("dead"), Draining: has("draining")}
		if i == 0 {
			v.Self, v.Fit = n, !has("unready")
		} else {
			v.Others = append(v.Others, n)
		}
	}
	return v
}

func TestAStandbyWaitsForItsTurn(t *testing.T) {
	const two, never = " x:gateway y:gateway", -1
	type views map[int]string // by the second from which each holds
	for name, tt := range map[string]struct {
		views views
		want  int // the second of the takeover
	}{
		"alone":                     {views{0: "a"}, 10},
		"first":                     {views{0: "a b c" + two}, 10},
		"third":                     {views{0: "c a b" + two}, 20},
		"gateways have no rank":     {views{0: "z" + two}, 10},
		"dead nodes have no rank":   {views{0: "c a:dead b" + two}, 15},
		"a draining node is last":   {views{0: "a:draining b" + two}, 15},
		"after a draining node":     {views{0: "b a:draining" + two}, 10},
		"three gateways":            {views{0: "a z:gateway" + two}, never},
		"a dead gateway counts":     {views{0: "a z:gateway,dead" + two}, never},
		"until it is evicted":       {views{0: "a z:gateway,dead" + two, 30: "a" + two}, 40},
		"not ready":                 {views{0: "a:unready" + two}, never},
		"ready again":               {views{0: "a" + two, 8: "a:unready" + two, 9: "a" + two}, 19},
		"another was first":         {views{0: "b a" + two, 11: "b a:gateway" + two}, never},
		"a second one is needed":    {views{0: "b a x:gateway", 11: "b a:gateway x:gateway"}, 11},
		"a second loss begins anew": {views{0: "b a" + two, 11: "b a:gateway" + two, 20: "b" + two}, 30},
	} {
		var core standby.Core
		got, current := never, ""
		for second := 0; second < 600 && got == never; second++ {
			if next, ok := tt.views[second]; ok {
				current = next
			}
			if core.Due(time.Duration(second)*time.Second, view(current)) {
				got = second
			}
		}
		if got != tt.want {
			t.Errorf("%s: takes over in second %d, want %d", name, got, tt.want)
		}
	}
}

// Each node sees the others as they were a second earlier.
func TestFiftyHostsGetThreeGateways(t *testing.T) {
	for name, tt := range map[string]struct {
		configured []int // the nodes that start as gateways
		late       int   // the second in which the others first see all but the first of them
		passive    int   // so many of the first nodes are no standbys
		want       int
	}{
		"all start at once":            {configured: []int{7, 8, 9}, want: 3},
		"two gateways are a bit late":  {configured: []int{7, 8, 9}, late: 9, want: 3},
		"two gateways are very late":   {configured: []int{7, 8, 9}, late: 200, want: 5},
		"none is configured":           {want: 3},
		"the first ones never step in": {configured: []int{47, 48}, passive: 20, want: 3},
	} {
		nodes, cores := make([]standby.Node, 50), make([]standby.Core, 50)
		for i := range nodes {
			nodes[i] = standby.Node{Name: fleet.Worker(fmt.Sprintf("w%02d", i)), Alive: true}
		}
		for second := range 300 {
			for order, i := range tt.configured {
				started := order == 0 || second >= tt.late
				nodes[i].Alive, nodes[i].Gateway = started, started
			}
			before := slices.Clone(nodes)
			for i := tt.passive; i < len(nodes); i++ {
				v := standby.View{Self: before[i], Fit: true, Others: slices.Concat(before[:i], before[i+1:])}
				if v.Self.Alive && !v.Self.Gateway {
					nodes[i].Gateway = cores[i].Due(time.Duration(second)*time.Second, v)
				}
			}
		}
		if got := len(slices.DeleteFunc(nodes, func(n standby.Node) bool { return !n.Gateway })); got != tt.want {
			t.Errorf("%s: %d gateways, want %d", name, got, tt.want)
		}
	}
}
