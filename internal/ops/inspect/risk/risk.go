// Package risk says what one loss would cost a fleet today. Observe gathers the facts, and Assess
// is a pure function of them. A risk is not an alarm: nothing is broken yet.
package risk

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/home"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/statussurvey"
)

// Kind names a risk for scripts.
type Kind string

// The kinds, in the order of a Report.
const (
	AuthorityExpires Kind = "ca-expires"
	KeyOnHost        Kind = "ca-key-on-host"
	SingleOperator   Kind = "single-operator"
	SingleGlobal     Kind = "single-global"
	SingleRouter     Kind = "single-router"
	NoCheckpoints    Kind = "no-checkpoints"
	LocalCheckpoints Kind = "local-checkpoints"
	NoHome           Kind = "edge-without-home"
	ClosedPath       Kind = "closed-path"
)

// Risk is one possible loss.
type Risk struct {
	Kind     Kind     `json:"kind"`
	Where    []string `json:"where"`
	Cost     string   `json:"cost"`
	Remedy   string   `json:"remedy"`
	Commands []string `json:"commands"` // shell lines; words in capitals are placeholders
}

// Report is the answer of status --risks.
type Report struct {
	Risks     []Risk   `json:"risks"`
	Unchecked []string `json:"unchecked"` // what the facts do not show, and why
}

// Facts is all that Assess knows.
type Facts struct {
	Now       time.Time
	Processes []statussurvey.Process
	Partial   bool       // only one node was asked
	Authority *Authority // nil without a certificate
	Operators []string   // with valid certificates, as far as the global nodes have seen them; empty if unknown
}

// Assess returns the risks of a fleet.
func Assess(f Facts) Report {
	r := Report{Risks: []Risk{}, Unchecked: []string{}}
	r.assessAuthority(f)
	if f.Partial {
		r.skip("operators, global nodes, routers, checkpoints and edges, because only one node was asked: use --router")
		return r
	}
	r.assessOperators(f)
	r.assessSingle(f.Processes, alarm.RoleGlobal, SingleGlobal, "global node", "joins, renewals, revocations and region drains")
	r.assessSingle(f.Processes, alarm.RoleRouter, SingleRouter, "router", "queries across regions, and proxies' updates from other regions")
	regions := map[string][]statussurvey.Process{}
	for _, p := range f.Processes {
		if p.Role == alarm.RoleRegion {
			regions[p.Region] = append(regions[p.Region], p)
		}
	}
	for _, region := range slices.Sorted(maps.Keys(regions)) {
		r.assessCheckpoints(region, regions[region])
	}
	r.assessEdges(f.Processes)
	r.assessPaths(f.Processes)
	return r
}

func (r *Report) add(kind Kind, where []string, cost, remedy string, commands ...string) {
	r.Risks = append(r.Risks, Risk{kind, where, cost, remedy, append([]string{}, commands...)})
}

func (r *Report) skip(format string, args ...any) {
	r.Unchecked = append(r.Unchecked, fmt.Sprintf(format, args...))
}

func names(all []statussurvey.Process, match func(statussurvey.Process) bool) (out []string) {
	for _, p := range all {
		if match(p) {
			out = append(out, p.Name)
		}
	}
	return out
}

// usesTokens reports whether the fleet has an issuer.
func usesTokens(all []statussurvey.Process) bool {
	return slices.ContainsFunc(all, func(p statussurvey.Process) bool { return p.Joined })
}

func (r *Report) assessSingle(all []statussurvey.Process, role string, kind Kind, noun, stops string) {
	up := names(all, func(p statussurvey.Process) bool { return p.Role == role && p.Answers })
	down := names(all, func(p statussurvey.Process) bool { return p.Role == role && !p.Answers })
	cost := fmt.Sprintf("Losing the only running %s stops %s.", noun, stops)
	switch {
	case len(up) > 1:
	case len(up) == 0:
		r.skip("the number of %ss, because none answers", noun)
	case len(down) > 0:
		r.add(kind, up, cost, "Start or replace "+alarm.Abbreviate(down)+".")
	case usesTokens(all):
		r.add(kind, up, cost, "Create a token, and run the printed command on another host.", fleet.Command("token", "create", "--role", role))
	default:
		r.add(kind, up, cost, "Set up another on a second host: see docs/guides/own-authority.md.")
	}
}

// assessCheckpoints is content with one node whose checkpoints outlast its host: each has all rows.
func (r *Report) assessCheckpoints(region string, nodes []statussurvey.Process) {
	kind := NoCheckpoints
	state := "no node has written a checkpoint"
	var unknown []string
	for _, p := range nodes {
		switch c := p.Checkpoints; {
		case !p.Answers || p.Unasked || c != nil && c.Survives == "":
			unknown = append(unknown, p.Name)
		case c == nil, c.Survives == "host" && c.Complete == 0:
		case c.Survives == "host":
			return
		default:
			kind = LocalCheckpoints
			state = "no checkpoint is stored elsewhere"
		}
	}
	if len(unknown) > 0 {
		r.skip("the checkpoints of %s in region %s, which were not reported", alarm.Abbreviate(unknown), region)
		state += ", as far as is known"
	}
	if len(unknown) == len(nodes) {
		return
	}
	hosts := "only host"
	if len(nodes) > 1 {
		hosts = fmt.Sprintf("%d hosts together", len(nodes))
	}
	r.add(kind, []string{region}, fmt.Sprintf("Losing the region's %s loses its tables: %s.", hosts, state),
		`On a node, set dir = "s3://BUCKET/`+region+`" under [checkpoint] in region.toml, and restart it: see docs/guides/checkpoints.md.`)
}

func (r *Report) assessPaths(all []statussurvey.Process) {
	for _, w := range statussurvey.ClosedPaths(all) {
		cost := "Traffic takes a closed path: "
		if w.Home != "" && w.Home != w.Region {
			cost = fmt.Sprintf("Losing an app's machines in %s may send its traffic down a closed path: ", w.Home)
		}
		r.add(ClosedPath, w.Edges, cost+w.Fault()+".", w.Remedy()+".")
	}
}

func (r *Report) assessEdges(all []statussurvey.Process) {
	var homeless, unknown []string
	for _, p := range all {
		switch {
		case p.Role != alarm.RoleEdge:
		case !p.Answers || p.Settings == nil:
			unknown = append(unknown, p.Name)
		case p.Home == "":
			homeless = append(homeless, p.Name)
		}
	}
	if len(unknown) > 0 {
		r.skip("the home of the edges that are down or have not reported it: %s", alarm.Abbreviate(unknown))
	}
	if len(homeless) > 0 {
		r.add(NoHome, homeless, "Losing the routers stops all updates to the proxy, and a bad deploy in any region can fail its requests. "+
			"The proxy also sends plain HTTP to public addresses in all regions.",
			home.Remedy+".")
	}
}
