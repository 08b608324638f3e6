package endpoint

import "math"

// run is a part of a list, whose machines the rule cannot tell apart. One Target stands for them all, so the
// rule costs as much for a run as for one machine.
type run struct{ from, to int32 }

// runsOf divides a list into runs for setRanks.
func runsOf(list []Endpoint) (all []run) {
	for i := range list {
		if i == 0 || !rankAlike(&list[i-1], &list[i]) {
			all = append(all, run{from: int32(i)})
		}
		all[len(all)-1].to = int32(i + 1)
	}
	return all
}

// rankAlike must compare every field that setRanks and offeredPool read, apart from the size of a weight.
func rankAlike(a, b *Endpoint) bool {
	return a.Failing == b.Failing && a.Warning == b.Warning && a.Suspect == b.Suspect && a.Restarting == b.Restarting &&
		a.Terminating == b.Terminating && a.Expired == b.Expired && a.Unreachable == b.Unreachable && a.Gone == b.Gone &&
		a.Silent == b.Silent && a.PortsAnswer == b.PortsAnswer && a.Backup == b.Backup && a.Distance == b.Distance &&
		(a.Weight == 0) == (b.Weight == 0) && a.MaxShare == b.MaxShare && a.Region == b.Region && sameServices(a, b)
}

func (r run) target(list []Endpoint) Target {
	return Target{Endpoint: &list[r.from], at: r.from, more: r.to - r.from - 1}
}

func (t *Target) run() run { return run{t.at, t.at + t.more + 1} }

// scaleRuns applies setLoads and Scale to one rank of runs. It splits a run where its weights differ, and
// where Scale may round equal loads differently.
func scaleRuns(rank []Target, list []Endpoint) []Target {
	rank = split(rank, list, func(_ *Target, at int32) bool { return list[at].Weight != list[at-1].Weight })
	setLoads(rank)
	rank = split(rank, list, func(t *Target, _ int32) bool { return t.Load < smallShare && t.Load != math.Trunc(t.Load) })
	return Scale(rank, 1, math.MaxUint16)
}

// split divides runs before each position for which begins returns true.
func split(targets []Target, list []Endpoint, begins func(t *Target, at int32) bool) []Target {
	var starts []int32
	for i := range targets {
		t := &targets[i]
		for at := t.at + 1; at <= t.at+t.more; at++ {
			if begins(t, at) {
				starts = append(starts, at)
			}
		}
	}
	if len(starts) == 0 {
		return targets
	}
	out := make([]Target, 0, len(targets)+len(starts))
	for _, t := range targets {
		r := t.run()
		for ; len(starts) > 0 && r.from < starts[0] && starts[0] < r.to; starts = starts[1:] {
			t.more = starts[0] - t.at - 1
			out = append(out, t)
			t.at = starts[0]
			t.Endpoint = &list[t.at]
		}
		t.more = r.to - t.at - 1
		out = append(out, t)
	}
	return out
}
