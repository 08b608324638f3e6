package daemon

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// maxShown limits the alarms of each kind of problem, so that they leave room for the node's others.
const maxShown = 5

// Alarms returns the problems of the daemon, or the alarm that it is gone.
func (r *Registry) Alarms() (out alarm.Findings) {
	r.mu.Lock()
	problems, orphans := r.problems, r.orphans
	r.mu.Unlock()
	raise := func(cause alarm.Cause, args alarm.Args) {
		args["region"], args["worker"] = string(r.cfg.Self.Region), string(r.cfg.Self.Worker)
		out.Raise(cause, args)
	}
	if orphans > 0 {
		raise(alarm.DaemonGone, alarm.Args{"count": strconv.Itoa(orphans)})
	}
	count := map[alarm.Cause]int{}
	for _, p := range problems {
		cause, known := causes[p.GetKind()]
		if count[cause]++; !known || count[cause] > maxShown {
			continue
		}
		raise(cause, alarm.Args{
			"source":   fmt.Sprintf("%.60s", cmp.Or(p.GetSource(), "daemon")),
			"machines": fmt.Sprintf("%.600s", alarm.NameFew("machine", slices.Values(p.GetMachines()))),
			"detail":   fmt.Sprintf("%.600s", cmp.Or(p.GetDetail(), "no reason was given")),
		})
	}
	if more := count[alarm.MachineLeftOut] - maxShown; more > 0 {
		raise(alarm.MoreLeftOut, alarm.Args{"count": strconv.Itoa(more)})
	}
	return out
}

var causes = map[regionv1.ProblemKind]alarm.Cause{
	regionv1.ProblemKind_PROBLEM_KIND_SOURCE_FAILS:  alarm.SourceUnasked,
	regionv1.ProblemKind_PROBLEM_KIND_LEFT_OUT:      alarm.MachineLeftOut,
	regionv1.ProblemKind_PROBLEM_KIND_IGNORED:       alarm.SettingIgnored,
	regionv1.ProblemKind_PROBLEM_KIND_MISSING:       alarm.MachinesMissing,
	regionv1.ProblemKind_PROBLEM_KIND_UNSTEADY:      alarm.MachinesUnsteady,
	regionv1.ProblemKind_PROBLEM_KIND_REUSED_PORTS:  alarm.PortsReused,
	regionv1.ProblemKind_PROBLEM_KIND_PORTS_OPEN:    alarm.PortsOpen,
	regionv1.ProblemKind_PROBLEM_KIND_ROUTE_REFUSED: alarm.RouteUnusable,
}
