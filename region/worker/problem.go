package worker

import (
	"cmp"
	"log/slog"
	"maps"
	"slices"
	"strings"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"

	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	"github.com/firebreak-dev/firebreak/region/internal/machines/redact"
)

// Problem is something that the daemon cannot put right by itself.
type Problem struct {
	Kind     ProblemKind
	Source   string
	Machines []string // ids, sorted; of a machine that is left out, its id in the source
	Detail   string   // the cause; may be empty
}

// ProblemKind says what a Problem is about.
type ProblemKind string

// The kinds of problems.
const (
	SourceFails  ProblemKind = "source is unavailable"
	LeftOut      ProblemKind = "machine is not published"
	Ignored      ProblemKind = "a setting of the machine is ignored"
	RouteRefused ProblemKind = "a route of the machine is not usable"
	Missing      ProblemKind = "keeping machines that the source no longer lists"
	Unsteady     ProblemKind = "machines keep changing, so their writes are delayed"
	ReusedPorts  ProblemKind = "machines have ports that other apps may have had"
	PortsOpen    ProblemKind = "the ports of containers are not closed to strangers"
)

var problemKinds = map[ProblemKind]regionv1.ProblemKind{
	SourceFails:  regionv1.ProblemKind_PROBLEM_KIND_SOURCE_FAILS,
	LeftOut:      regionv1.ProblemKind_PROBLEM_KIND_LEFT_OUT,
	Ignored:      regionv1.ProblemKind_PROBLEM_KIND_IGNORED,
	RouteRefused: regionv1.ProblemKind_PROBLEM_KIND_ROUTE_REFUSED,
	Missing:      regionv1.ProblemKind_PROBLEM_KIND_MISSING,
	Unsteady:     regionv1.ProblemKind_PROBLEM_KIND_UNSTEADY,
	ReusedPorts:  regionv1.ProblemKind_PROBLEM_KIND_REUSED_PORTS,
	PortsOpen:    regionv1.ProblemKind_PROBLEM_KIND_PORTS_OPEN,
}

// The limits of one report to the node.
const (
	maxProblems = 1000
	maxIDs      = 5000 // of one problem
	maxDetail   = 600  // bytes
)

// String returns the problem as one line.
func (p Problem) String() string {
	parts := []string{p.Source, string(p.Kind), strings.Join(p.Machines, ", "), p.Detail}
	return strings.Join(slices.DeleteFunc(parts, func(s string) bool { return s == "" }), ": ")
}

func (p Problem) equal(o Problem) bool { return p.sameSubject(o) && p.Detail == o.Detail }

func (p Problem) sameSubject(o Problem) bool {
	return p.Kind == o.Kind && p.Source == o.Source && slices.Equal(p.Machines, o.Machines)
}

func leftOut(s *sourceState, id string, err error) Problem {
	return machineProblem(LeftOut, s, id, err.Error())
}

func machineProblem(kind ProblemKind, s *sourceState, id, detail string) Problem {
	return Problem{Kind: kind, Source: s.Name, Machines: []string{shorten(id)}, Detail: printable.Clip(redact.Text(detail), maxDetail)}
}

// problems returns the present problems in a fixed order, those of single machines last.
func (h *host) problems() (out []Problem) {
	var single []Problem
	missing := map[*sourceState][]string{}
	for _, e := range h.unsettled {
		if err := e.barred(); e.missing {
			missing[e.source] = append(missing[e.source], e.id)
		} else if err != nil && (e.lost == nil || !e.lost.stopped) {
			single = append(single, leftOut(e.source, e.given.ID, err))
		}
	}
	for _, s := range h.sources {
		if s.err != nil {
			out = append(out, Problem{Kind: SourceFails, Source: s.Name, Detail: printable.Clip(s.err.Error(), maxDetail)})
		}
		if ids := missing[s]; len(ids) > 0 {
			slices.Sort(ids)
			out = append(out, Problem{Kind: Missing, Source: s.Name, Machines: ids})
		}
		unsteady := slices.DeleteFunc(slices.Sorted(maps.Keys(h.limits.unsteady)),
			func(id string) bool { return h.limits.unsteady[id] != s.Name })
		if len(unsteady) > 0 {
			out = append(out, Problem{Kind: Unsteady, Source: s.Name, Machines: unsteady})
		}
		if len(s.reused) > 0 {
			out = append(out, Problem{Kind: ReusedPorts, Source: s.Name, Machines: slices.Sorted(slices.Values(s.reused))})
		}
		single = append(single, s.leftOut...)
	}
	slices.SortStableFunc(single, func(a, b Problem) int {
		return cmp.Or(cmp.Compare(a.Source, b.Source), slices.Compare(a.Machines, b.Machines))
	})
	out = append(out, single...)
	for _, s := range h.sources {
		out = append(out, s.ignored...)
	}
	return out[:min(len(out), maxProblems)]
}

// logProblems logs the problems that are new or have another cause, and the sources that answer again.
func logProblems(log *slog.Logger, was, now []Problem) {
	for _, p := range now {
		if !slices.ContainsFunc(was, p.equal) {
			log.Warn(string(p.Kind), "source", p.Source, "machines", p.Machines[:min(len(p.Machines), 10)], "err", p.Detail)
		}
	}
	for _, p := range was {
		if p.Kind == SourceFails && !slices.ContainsFunc(now, p.sameSubject) {
			log.Info("source answers again", "source", p.Source)
		}
	}
}
