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
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/presence/wire"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
)

// warnUncovered prints a note for each region whose data is missing or old, and
// for withheld records.
func (p *printer) warnUncovered(cs coverage.Entries) {
	for _, r := range slices.Sorted(maps.Keys(cs)) {
		c := cs[r]
		if c.Covered() {
			if c.Withheld > 0 {
				p.note("region %s: %d records are withheld", r, c.Withheld)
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
		p.note("%s", text)
	}
}

var errNoRegions = exit.With(exit.Unanswered, errors.New("the router knows no region"))

// answerError returns an error with the exit code for an answer: 4 if the
// answer is incomplete, 3 if it is complete and nothing was found. Otherwise it
// returns nil.
func answerError(found, complete bool) error {
	switch {
	case !complete:
		return exit.With(exit.Partial, errors.New("the answer is partial: some region is not covered, or the list of regions is not confirmed"))
	case !found:
		return exit.With(exit.NotFound, errors.New("not found in any region"))
	}
	return nil
}

// warnSilent prints a note for each silent region. It returns an error with the
// exit code for a partial answer, or nil if there are none.
func (p *printer) warnSilent(all []coverage.Silent) error {
	var names []string
	for _, r := range all {
		names = append(names, r.Region)
		p.note("region %s is silent%s: what it has is not in this answer", r.Region, sinceText(r.AgeMS))
	}
	if len(names) == 0 {
		return nil
	}
	return exit.With(exit.Partial, fmt.Errorf("the answer is partial: region %s is silent", strings.Join(names, ", ")))
}

// withRouterView calls the first router that answers, without a time limit.
func (e *env) withRouterView(ctx context.Context, call client.Call) error {
	routers, err := e.client.Routers()
	if err != nil {
		return err
	}
	return e.client.AskFirst(ctx, client.Router, routers, call)
}

// Old names, for the commands that do not use the new ones yet. The last user deletes each.
type (
	coverages    = coverage.Entries
	silentRegion = coverage.Silent
)

var (
	fromCoverage   = coverage.EntriesOf
	oneCoverage    = coverage.EntryOf
	ageText        = coverage.AgeText
	generationText = wire.GenerationText
)

func sinceText(ageMS int64) string { return coverage.SinceText(time.Now(), ageMS) }
