package overview

import (
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
)

// DoubtSilence is for a router that has hardly run itself, so that its timeouts prove nothing. It
// replaces all troubles about silent processes with one about the router.
func (f *Fleet) DoubtSilence() {
	if !slices.ContainsFunc(f.Alarms, isOfSilence) {
		return
	}
	f.Alarms = slices.Insert(slices.DeleteFunc(f.Alarms, isOfSilence), 0, trouble.Trouble{
		Kind: trouble.RouterStarved, Where: []string{f.Router.Name}, Commands: []string{},
		What: "Router " + f.Router.Name + " has got too little processor time, so it cannot tell which other processes answer. " +
			"Edges go on with the machines that they know. Reduce the load of its host.",
	})
}

// isOfSilence reports whether timeouts can cause a trouble: the router's, or those of nodes that
// share its host.
func isOfSilence(t trouble.Trouble) bool {
	return t.Uncovered() || t.Kind == trouble.NodeUnready || t.Kind == trouble.NodeMissed || t.Kind == trouble.Alone
}
