package worker

import (
	"context"
	"slices"

	"github.com/firebreak-dev/firebreak/region/worker/check"
)

// result is a new result of a machine's check. Unlike other events, it may be handled in the middle of a round.
type result struct {
	entry *entry
	probe probe
	check.Result
}

// apply gives the result to its entry, unless that has another probe by now.
func (r result) apply() {
	if r.entry.probe == r.probe {
		r.entry.checked(r.Result)
	}
}

// writeFailures applies the results that wait, and publishes the machines that have begun to fail. The loop
// calls it during long steps, such as the merge of 60,000 changed machines.
func (l *loop) writeFailures(ctx context.Context) {
	var failed []*entry
	for waiting := true; waiting && len(failed) < maxFailures; {
		select {
		case r := <-l.results:
			r.apply()
			if l.host.beginsToFail(r.entry) && !slices.Contains(failed, r.entry) {
				failed = append(failed, r.entry)
			}
		default:
			waiting = false
		}
	}
	if len(failed) > 0 && !l.stale {
		l.stale = l.publish(ctx, failed) != nil // the next round tries again, and reports the error
	}
}

// maxFailures machines fit into one Publish, whatever their metadata.
const maxFailures = 16

// beginsToFail reports whether a machine fails its check, while its row still gives it traffic.
func (h *host) beginsToFail(e *entry) bool {
	mayBeWritten := h.entries[e.id] == e && e.refusal == nil && e.lost == nil
	return mayBeWritten && e.want.Health == failing && losesTraffic(e, h.rows[e.id])
}
