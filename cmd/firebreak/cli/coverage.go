package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/presence"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	clusterpb "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
)

// coverage describes how one region contributed to an answer.
type coverage struct {
	State    string `json:"state"` // live, pruned, stale, pruned_stale, timeout, unreachable, refused, fenced, unknown
	AgeMS    int64  `json:"age_ms"`
	AsOfMS   int64  `json:"as_of_unix_ms"`
	Withheld uint64 `json:"withheld"`
	Detail   string `json:"detail,omitempty"`
}

// coverages maps each region to its coverage.
type coverages map[string]coverage

func fromCoverage(list []*clusterpb.Coverage) coverages {
	out := coverages{}
	for _, c := range list {
		out[c.GetRegion()] = coverage{
			State: stateName(c.GetState()), AgeMS: c.GetAgeMs(), AsOfMS: c.GetAsOfUnixMs(),
			Withheld: c.GetWithheld(), Detail: c.GetDetail(),
		}
	}
	return out
}

func stateName(s clusterpb.CoverageState) string {
	if s == clusterpb.CoverageState_COVERAGE_STATE_UNSPECIFIED || clusterpb.CoverageState_name[int32(s)] == "" {
		return "unknown"
	}
	return strings.ToLower(strings.TrimPrefix(s.String(), "COVERAGE_STATE_"))
}

// covered reports whether the answer includes the region's current data.
func (c coverage) covered() bool { return c.State == "live" || c.State == "pruned" }

// warnUncovered prints a note for each region whose data is missing or old, and
// for withheld records.
func (e *env) warnUncovered(cs coverages) {
	for _, r := range slices.Sorted(maps.Keys(cs)) {
		c := cs[r]
		if c.covered() {
			if c.Withheld > 0 {
				e.note("region %s: %d records are withheld", r, c.Withheld)
			}
			continue
		}
		text := fmt.Sprintf("region %s: %s", r, c.State)
		if c.AgeMS > 0 {
			text += fmt.Sprintf(", %v old", time.Duration(c.AgeMS)*time.Millisecond)
		}
		if c.Detail != "" {
			text += ": " + c.Detail
		}
		e.note("%s", text)
	}
}

var errNoRegions = exit.With(exit.Unanswered, errors.New("the router knows no region"))

// answerError returns an error with the exit code for an answer: 4 if the
// answer is incomplete, 3 if it is complete and nothing was found. Otherwise it
// returns nil.
func (e *env) answerError(found, complete bool) error {
	switch {
	case !complete:
		return exit.With(exit.Partial, errors.New("the answer is partial: some region is not covered, or the list of regions is not confirmed"))
	case !found:
		return exit.With(exit.NotFound, errors.New("not found in any region"))
	}
	return nil
}

// oneCoverage converts the coverage of a single region.
func oneCoverage(c *clusterpb.Coverage) coverage {
	return fromCoverage([]*clusterpb.Coverage{c})[c.GetRegion()]
}

// generationText formats a generation as in configuration files. It returns ""
// for nil.
func generationText(g *clusterpb.Generation) string {
	if g == nil {
		return ""
	}
	return presence.Generation{Number: g.GetNumber(), Bits: g.GetBits()}.String()
}

// silentRegion is a region whose gateways do not answer.
type silentRegion struct {
	Region string `json:"region"`
	AgeMS  int64  `json:"age_ms"` // since the region last answered; zero if unknown
}

// warnSilent prints a note for each silent region. It returns an error with the
// exit code for a partial answer, or nil if there are none.
func (e *env) warnSilent(all []silentRegion) error {
	var names []string
	for _, r := range all {
		names = append(names, r.Region)
		e.note("region %s is silent%s: what it has is not in this answer", r.Region, sinceText(r.AgeMS))
	}
	if len(names) == 0 {
		return nil
	}
	return exit.With(exit.Partial, fmt.Errorf("the answer is partial: region %s is silent", strings.Join(names, ", ")))
}

// ageText formats a duration for people: 4s, 12m30s, 3h0m0s.
func ageText(ms int64) string {
	d := time.Duration(max(0, ms)) * time.Millisecond
	if d < time.Second {
		return d.String()
	}
	return d.Round(time.Second).String()
}

// withRouterView calls the first router that answers, without a time limit.
func (e *env) withRouterView(ctx context.Context, call client.Call) error {
	routers, err := e.client.Routers()
	if err != nil {
		return err
	}
	return e.client.AskFirst(ctx, client.Router, routers, call)
}
