package authority

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/access/tokenadmin"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/statussurvey"
)

// Process is a process that a change of the authority concerns. The fingerprints are those that it
// told last. They are empty for a process that has told none.
type Process struct {
	Name       string   `json:"name"` // as leave and revoke take it
	Answers    bool     `json:"answers"`
	Joined     bool     `json:"joined"`
	Authority  string   `json:"authority"` // that its certificate comes from
	Trusts     []string `json:"trusts"`
	IssuingKey string   `json:"issuing_key"`
}

func (p Process) isKnown() bool { return len(p.Trusts) > 0 }

func (p Process) trusts(fingerprint string) bool { return slices.Contains(p.Trusts, fingerprint) }

func readProcesses(ctx context.Context, c *client.Client, i issuer) ([]Process, error) {
	roster, err := statussurvey.Roster(ctx, c)
	return processesOf(roster, i.members, time.Now()), err
}

// processesOf returns the processes of the roster, and the members that it lacks. It leaves out the
// revoked, and the silent whose certificates have expired: both must join again anyway. It also leaves
// out short-lived members that the roster lacks, because they have expired.
func processesOf(roster []statussurvey.Entry, members []tokenadmin.Member, now time.Time) []Process {
	live, ended, banned := map[identity.ID]bool{}, map[identity.ID]bool{}, map[identity.ID]bool{}
	revoked := map[identity.ID]bool{}
	for _, m := range members {
		switch {
		case !m.HasJoined():
			banned[m.ID] = true
		case m.Revoked:
			revoked[m.ID] = true
		case m.Expires.After(now):
			live[m.ID] = true
		default:
			ended[m.ID] = true
		}
	}
	all, listed := []Process{}, map[identity.ID]bool{}
	for _, e := range roster {
		listed[e.ID] = true
		isOut := e.Revoked || revoked[e.ID] && (e.Joined || !e.Answers) ||
			ended[e.ID] && !e.Answers || banned[e.ID] && !e.Joined
		if c := e.Certificate; live[e.ID] || !isOut {
			all = append(all, Process{
				Name: statussurvey.Path(e.ID), Answers: e.Answers, Joined: e.Joined || live[e.ID] && !e.Answers,
				Authority: c.GetAuthority(), Trusts: append([]string{}, c.GetAuthorities()...), IssuingKey: c.GetIssuingKey(),
			})
		}
	}
	for _, m := range members {
		if live[m.ID] && !listed[m.ID] && !fleet.IsShortLived(m.ID.Name) {
			listed[m.ID], all = true, append(all, Process{Name: statussurvey.Path(m.ID), Joined: true, Trusts: []string{}})
		}
	}
	return all
}

func names(all []Process, match func(Process) bool) []string {
	out := []string{}
	for _, p := range all {
		if match(p) {
			out = append(out, p.Name)
		}
	}
	return out
}

// objections collects the reasons against a change, one line each.
type objections []string

// add adds a line if some processes match. format has one verb, for their names.
func (o *objections) add(all []Process, format string, match func(Process) bool) {
	if found := names(all, match); len(found) > 0 {
		*o = append(*o, fmt.Sprintf(format, alarm.JoinNames(found)))
	}
}

func (o objections) String() string { return "  " + strings.Join(o, "\n  ") }

const silentText = "no answer from %s: start it. If it is gone or stolen, run 'firebreak revoke NAME'"
