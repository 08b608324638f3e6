package region

import (
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	"github.com/firebreak-dev/firebreak/region/watch"
)

const (
	maxHandoverAlarms  = 10               // limit of machines with an alarm of their own
	oldCopyAlarmAfter  = 10 * time.Minute // after this time an old copy that still runs raises an alarm
	unlistedAlarmAfter = 10 * time.Second // how long a daemon may take to send its list after the node started
)

// alarms tells which machines run twice, and where.
func (h *handovers) alarms() trouble.Alarms {
	open, _ := h.n.hub.Handovers()
	out := handoverAlarms(h.n.cfg.Region, open, time.Now().Add(h.n.cfg.AlarmsEarlier), h.n.hub.Suspect)
	if ids := h.waitingForList(open); len(ids) > 0 && !h.n.unconfirmed.mustReconcile() {
		out.Raise(trouble.HandoverWaits, h.n.workerArgs(trouble.Args{"machines": trouble.NameFew("machine", maps.Keys(ids))}))
	}
	return out
}

func handoverAlarms(region fleet.Region, open map[fleet.MachineID]watch.Handover, now time.Time, suspect func(fleet.Worker) bool) (out trouble.Alarms) {
	for _, id := range slices.Sorted(maps.Keys(open)) {
		o := open[id]
		switch {
		case o.Contested():
			out.Raise(trouble.MachineContested, contestedArgs(region, id, o.Verdicts, suspect))
		case now.Sub(o.Since) >= oldCopyAlarmAfter:
			out = append(out, oldCopyAlarms(region, id, o.Verdicts, suspect)...)
		}
	}
	if more := len(out) - maxHandoverAlarms; more > 0 {
		out = out[:maxHandoverAlarms]
		out.Raise(trouble.MoreCopies, trouble.Args{"region": string(region), "count": strconv.Itoa(more)})
	}
	return out
}

// contestedArgs names the workers on which a contested machine runs. Only a worker that
// answers can take the machine over.
func contestedArgs(region fleet.Region, id fleet.MachineID, all []claim.Verdict, suspect func(fleet.Worker) bool) trouble.Args {
	var on []fleet.Worker
	for _, v := range all {
		if v.Contested {
			on = append(on, v.Row.Location.Worker)
		}
	}
	slices.Sort(on)
	args := trouble.Args{"region": string(region), "machine": string(id), "workers": trouble.QuoteNames(on), "silent": firstSuspect(suspect, on...)}
	answering := append(slices.DeleteFunc(on, suspect), "", "")
	args["worker"], args["other"] = string(answering[0]), string(answering[1])
	return args
}

// oldCopyAlarms names the copies that still run although another copy has won, or is to
// take over.
func oldCopyAlarms(region fleet.Region, id fleet.MachineID, all []claim.Verdict, suspect func(fleet.Worker) bool) (out trouble.Alarms) {
	for _, v := range all {
		worker, by := v.Row.Location.Worker, v.HiddenBy.Location.Worker
		args := trouble.Args{"region": string(region), "machine": string(id), "worker": string(worker)}
		switch {
		case !v.Row.IsClaim() || v.Current && v.Row.MovedTo == "":
		case v.Current:
			args["to"] = v.Row.MovedTo
			out.Raise(trouble.MoveUnfinished, args)
		case v.HiddenBy.IsDestroy():
			args["by"], args["silent"] = string(by), firstSuspect(suspect, worker)
			out.Raise(trouble.DestroyedCopyRuns, args)
		default:
			args["by"], args["silent"] = string(by), firstSuspect(suspect, worker, by)
			out.Raise(trouble.OldCopyRuns, args)
		}
	}
	return out
}

// firstSuspect returns the first of the workers whose node does not answer, or "".
func firstSuspect(suspect func(fleet.Worker) bool, workers ...fleet.Worker) string {
	if i := slices.IndexFunc(workers, suspect); i >= 0 {
		return string(workers[i])
	}
	return ""
}

// waitingForList returns the machines whose hand-over waits for the list of this worker's
// daemon.
func (h *handovers) waitingForList(open map[fleet.MachineID]watch.Handover) map[fleet.MachineID]bool {
	if h.n.unconfirmed.daemonHasListed() || time.Since(h.n.started)+h.n.cfg.AlarmsEarlier < unlistedAlarmAfter {
		return nil
	}
	ids := map[fleet.MachineID]bool{}
	for id, o := range open {
		for _, v := range o.Verdicts {
			mine := v.Row.Location.Worker == h.n.cfg.Node && v.Row.IsClaim()
			if !v.Current && v.Row.IsClaim() && (mine || v.HiddenBy.Location.Worker == h.n.cfg.Node && !v.HiddenBy.IsDestroy()) {
				ids[id] = true
			}
		}
	}
	return ids
}
