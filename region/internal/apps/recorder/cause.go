package recorder

import (
	"context"
	"fmt"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/app/apphealth"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/apphistory"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/internal/machines/machineindex"
	"github.com/firebreak-dev/firebreak/region/internal/machines/redact"
)

const maxResult = 80 // bytes of a check's result in a cause

// stateOf returns an app's state, with a cause such as "checks fail on 2 (HTTP 503); 1 starting".
func (r *Recorder) stateOf(ctx context.Context, s machineindex.Summary) apphistory.State {
	var causes []string
	if s.Failing > 0 {
		causes = append(causes, fmt.Sprintf("checks fail on %d%s", s.Failing, r.usualResult(ctx, s.Examples[apphealth.Failing])))
	}
	if s.HostDown > 0 {
		causes = append(causes, fmt.Sprintf("%d on hosts that do not answer, such as %s", s.HostDown, s.Examples[apphealth.HostDown][0].Worker))
	}
	if s.Starting > 0 {
		causes = append(causes, fmt.Sprintf("%d starting%s", s.Starting, r.usualResult(ctx, s.Examples[apphealth.Starting])))
	}
	switch {
	case s.All() > 0:
	case s.Asleep > 0:
		causes = append(causes, fmt.Sprintf("%d asleep", s.Asleep))
	case s.OutOfService > 0:
		causes = append(causes, "all are stopping, drained, expired, or without an address or weight")
	}
	cause := printable.Clip(strings.Join(causes, "; "), apphistory.MaxText)
	return apphistory.State{Healthy: s.Healthy, All: s.All(), Failed: s.Failing + s.HostDown, Cause: cause}
}

// usualResult returns the most frequent result of the checks of some machines as " (RESULT)", or "".
func (r *Recorder) usualResult(ctx context.Context, keys []machineindex.Key) string {
	machines, err := r.cfg.Machines(ctx, keys)
	if err != nil {
		r.cfg.Logger.Debug("cannot read the result of a check for an app's history", "err", err)
	}
	var usual string
	counts := map[string]int{}
	for _, m := range machines {
		result := resultOf(trait.Of(m.GetMetadata()))
		if result == "" || m.GetHealth() == regionv1.HealthStatus_HEALTH_STATUS_PASSING { // it has just recovered
			continue
		}
		counts[result]++
		if counts[result] > counts[usual] {
			usual = result
		}
	}
	if usual == "" {
		return ""
	}
	return " (" + usual + ")"
}

// resultOf returns the result of a machine's check. Of its output it takes only a cause that Firebreak
// recognizes: a stored row may have all that the check printed there, including secrets.
func resultOf(t trait.Traits) string {
	result := printable.Clip(redact.Text(t.Result), maxResult)
	if cause := redact.Cause(t.Output); !strings.Contains(result, cause) {
		return strings.TrimPrefix(result+": "+cause, ": ")
	}
	return result
}
