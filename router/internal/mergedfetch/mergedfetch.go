// Package mergedfetch fetches the rows that a statement needs from the regions, so that the statement can
// run once over all of them. docs/reference/merged.md states the rules for users.
//
// SQLite plans the statement over empty tables, which tells its scans. Each region that a scan
// concerns then gets one request, for the needed columns of at least the needed rows.
//
// Planning needs the tables' definitions, and only the regions have them. So the plan begins with
// those of earlier answers, and each answer brings its region's current ones. If they differ, the
// statement is planned again, and each region whose request has changed is asked again.
package mergedfetch

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite/mergedsql"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/coveragetable"
	"github.com/firebreak-dev/firebreak/router/plan"
)

// Query is a statement, and the regions that it is about.
type Query struct {
	SQL    string
	Args   []record.Value
	Scope  plan.Plan // a region that is not to be asked for rows may still be asked for definitions
	Policy plan.Policy

	// Ask sends a request to a region, and returns when ctx ends at the latest. Calls are concurrent.
	Ask func(ctx context.Context, region fleet.Region, r *Request) Answer
	// Prune returns the coverage of a region that need not be asked about an app.
	Prune func(region fleet.Region, app fleet.App) (_ coverage.Part, pruned bool)
}

// Answer is a region's answer to a request.
type Answer struct {
	Part      coverage.Part
	Rows      *Rows     // nil if the region gave none
	Invalid   bool      // the region refused the SQL
	Limit     error     // the answer exceeded a limit of the router, which ends the statement
	NewestEnd time.Time // when a machine of the request's app last ended there
}

// Input is what a statement runs on.
type Input struct {
	Answered  bool              // false if regions are missing and none has answered; there are no tables then
	Tables    []mergedsql.Table // the table of coverage has no rows yet: see [coveragetable.Fill]
	Coverage  []coverage.Part   // of the regions that the statement concerns
	Named     bool              // the statement names all of its regions, so no unknown region can matter
	Notices   []string
	NewestEnd time.Time

	// The statement reads only the table of coverage, so a missing region takes no row from its result.
	OnlyCoverage bool
}

// Fetcher fetches the input of statements. Safe for concurrent use.
type Fetcher struct {
	Engine *mergedsql.Engine

	cache cache
}

// Fetch returns the input of a statement. Regions that have not answered when ctx ends are missing,
// and the coverage says so. Errors are those of [mergedsql.Engine.Run].
func (f *Fetcher) Fetch(ctx context.Context, q Query) (Input, error) {
	s := newStatement(f, q)
	if err := s.fetch(ctx); err != nil {
		return Input{}, err
	}
	in := Input{NewestEnd: s.newestEnd}
	var answered []*region
	var silent []string
	for _, r := range s.regions {
		switch {
		case r.request == nil && r.skipped != nil:
			in.Coverage = append(in.Coverage, *r.skipped)
			continue
		case r.request == nil:
			continue
		case r.answer.Rows == nil:
			silent = append(silent, string(r.name))
		default:
			answered = append(answered, r)
		}
		in.Coverage = append(in.Coverage, r.answer.Part)
	}
	switch {
	case s.onlyCoverage():
		in.OnlyCoverage = true
	case len(answered) == 0 && coverage.Covered(in.Coverage) < len(in.Coverage):
		return in, nil
	case s.invalid != nil && len(silent) > 0:
		return Input{}, fmt.Errorf("%w (no answer from %s)", s.invalid, strings.Join(silent, ", "))
	case s.invalid != nil:
		return Input{}, s.invalid
	}
	if len(answered) == 0 { // no region has confirmed the definitions, so do not trust them again
		for _, r := range s.regions {
			f.cache.put(r.name, s.names, nil)
		}
	}
	in.Answered = true
	in.Named, in.Notices = s.checkNames()
	for i, t := range s.tables {
		in.Tables = append(in.Tables, withRows(t, answered))
		if t.Name == coveragetable.Name {
			continue
		}
		in.Notices = append(in.Notices, differences(t, slices.DeleteFunc(slices.Clone(answered), func(r *region) bool {
			return !slices.ContainsFunc(r.scans, func(s mergedsql.Scan) bool { return s.Table == i })
		}))...)
	}
	return in, nil
}

func withRows(t mergedsql.Table, regions []*region) mergedsql.Table {
	for _, r := range regions {
		if i := slices.Index(r.request.tables, t.Name); i >= 0 {
			t.Parts = append(t.Parts, mergedsql.Part{Label: string(r.name), Rows: r.answer.Rows.tables[i]})
		}
	}
	return t
}

// checkNames reports whether every scan is limited to known regions by their names.
func (s *statement) checkNames() (named bool, notices []string) {
	named = true
	for _, scan := range s.scans {
		names := namedRegions(s.tables[scan.Table], scan)
		named = named && names != nil
		for _, name := range names {
			if !slices.ContainsFunc(s.regions, func(r *region) bool { return string(r.name) == name.Data }) {
				return false, []string{fmt.Sprintf("%.80s is not among the regions of this query", name)}
			}
		}
	}
	return named, nil
}
