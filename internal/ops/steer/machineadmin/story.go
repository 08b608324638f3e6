package machineadmin

import (
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/canaryadmin"
)

// judge compares the claims of one machine. The verdicts are in the order of the claims.
func judge(claims []regionClaim) []claim.Verdict {
	rows := make([]claim.Row, len(claims))
	for i, c := range claims {
		rows[i] = claim.RowOf(fleet.Region(c.region), c.Machine)
		rows[i].EndReason = claim.ParseEndReason(enumWord(c.GetWhy().String(), "END_WHY_"))
	}
	return claim.Across(rows)
}

// describe returns the claims with the marks that follow from all regions together, and says where
// the machine runs, what happens to it, and which command to run next.
func describe(claims []regionClaim, holds ...canaryadmin.Hold) Found {
	found := Found{Machines: []Machine{}, Story: []string{}}
	all := judge(claims)
	machines := map[claim.Location]Machine{}
	for i, v := range all {
		whyHidden := fmt.Sprintf("%v took it over at epoch %d", v.HiddenBy.Successor(), v.HiddenBy.Epoch)
		m := FromProto(v.Mark(claims[i].Machine, whyHidden))
		found.Machines = append(found.Machines, m)
		machines[v.Row.Location] = m
	}
	slices.SortFunc(all, func(a, b claim.Verdict) int { return a.Row.Compare(b.Row) })
	for _, v := range all {
		found.Story = append(found.Story, sentence(v, all, machines[v.Row.Location], whyHeld(v.Row, holds)))
	}
	return found
}

// whyHeld says how a router's holds keep a row from its proxies, or returns "".
func whyHeld(r claim.Row, holds []canaryadmin.Hold) string {
	for _, h := range holds {
		if h.Names(string(r.Location.Region), string(r.Location.Worker), string(r.ID)) {
			return "some proxies have at most an earlier version of it: " + h.Why()
		}
	}
	return ""
}

// sentence describes one claim among all. m is its machine, and held is from whyHeld.
func sentence(v claim.Verdict, all []claim.Verdict, m Machine, held string) string {
	r := v.Row
	idle := m.Idle()
	takeover := fleet.Command("machine", "takeover", string(r.ID))
	withdraw := fleet.Command("machine", "withdraw", string(r.ID))
	say := func(format string, args ...any) string { return r.Location.String() + fmt.Sprintf(format, args...) }
	contestedAbroad := slices.ContainsFunc(all, func(o claim.Verdict) bool {
		return o.Contested && o.Row.Location.Region != r.Location.Region
	})
	isAsNew := func(o claim.Verdict) bool {
		return o.Contested && o.Row.Location != r.Location && o.Row.Epoch >= r.Epoch
	}
	switch {
	case r.IsDestroy():
		return say(" destroyed it: its id cannot be reused for 24 hours, or longer while a worker still publishes the machine")
	case r.IsForward():
		return say(" records that %s took it over, epoch %d", r.MovedTo, r.Epoch)
	case !r.IsClaim() && m.Drained:
		return say(": its copy of the machine was removed (%v), and is still drained if it returns within a day", r.EndReason)
	case !r.IsClaim():
		return say(": its copy of the machine was removed (%v)", r.EndReason)
	case !v.Current && trait.Shared(string(m.Metadata)):
		return say(": %s", idle)
	case m.DisplacedBy != "":
		return say(" lists the machine, epoch %d, but it gets no traffic: %s", r.Epoch, idle)
	case v.Contested && contestedAbroad && !slices.ContainsFunc(all, isAsNew):
		return say(" runs the newest copy, epoch %d", r.Epoch)
	case v.Contested && contestedAbroad:
		return say(" runs a copy, epoch %d; to keep another copy instead, stop this one, and run on this copy's worker: %s", r.Epoch, withdraw)
	case v.Contested:
		return say(" runs a copy, epoch %d; to keep it and stop the others, run on that worker: %s", r.Epoch, takeover)
	case !v.Current && v.HiddenBy.Successor().Region != r.Location.Region && v.HiddenBy.Location.Region != "":
		return say(" has an old copy: stop it, and run on that worker: %s", withdraw)
	case !v.Current:
		return say(" has an old copy, which its daemon should stop; if the copy keeps running, stop it yourself, and run on that worker: %s", withdraw)
	case m.IsRestored() && !m.Drained:
		return say(" lists the machine, epoch %d, but %s", r.Epoch, idle)
	case v.Runs() && m.isLastResort():
		return say(" runs the machine, epoch %d, but is only a last resort: %s", r.Epoch, idle)
	case v.Runs() && idle != "":
		return say(" runs the machine, epoch %d, but gets no traffic: %s", r.Epoch, idle)
	case v.Runs() && r.MovedTo != "":
		return say(" serves it, epoch %d, until %s takes over: boot a copy on the new worker. Then run this command there, "+
			"with the new copy's --address and --port: %s --app %s --above %d%s", r.Epoch, r.MovedTo, takeover, r.App, r.Epoch, m.RouteFlag())
	case v.Runs() && held != "":
		return say(" runs the machine, epoch %d, but %s. To see which machines get traffic: %s", r.Epoch, held, fleet.Command("explain", string(r.App)))
	case v.Runs() && m.SourceIsSilent():
		return say(" serves it, epoch %d, but it is tried after the others: %s", r.Epoch, WhyUnconfirmed)
	case v.Runs():
		return say(" serves it, epoch %d", r.Epoch)
	case m.Drained, m.StoppedWithHost(), m.Terminating:
		return say(" has a copy, epoch %d, which is %s: %s", r.Epoch, m.StateText(), idle)
	case m.Asleep:
		return say(" has a copy, epoch %d, which is asleep: it gets traffic once its daemon has woken it", r.Epoch)
	case r.State == claim.Starting && len(all) == 1:
		return say(" is starting the machine, which gets traffic once it is published as started")
	case r.State == claim.Starting:
		return say(" is starting a copy, epoch %d, which gets traffic once it is published as started", r.Epoch)
	}
	return say(" has a copy, epoch %d, which is %v", r.Epoch, r.State)
}
