package directory

import (
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
)

// Code tells a reporter how to react to a refusal.
type Code uint8

// The codes have the numbers of globalv1.RefusalCode, and correspond to those of package report.
const (
	Lost      Code = iota + 1 // another report has a higher timestamp: compute the report again with a timestamp above it
	BadNode                   // this global node refuses the report; another may accept it
	BadRecord                 // every global node refuses this record
)

// Refusal tells why a record was refused.
type Refusal struct {
	App          fleet.App // empty for the region's own record
	Code         Code
	WinningStamp uint64
	Reason       string
}

// Verdict is the result of judging a report.
type Verdict struct {
	Write      []appreport.Record // accepted records, to be stored
	Region     *appreport.Region  // accepted record of the region, to be stored
	Unchanged  int                // number of records that the directory has already with the same content
	MarkBraked []appreport.Record // apps that remain present, to be stored with the mark that their withdrawal is braked
	Braked     int                // number of withdrawals that the brake holds back, including those marked before
	Refused    []Refusal
}

// Accepted returns the number of reported records that the directory has once the
// verdict is stored.
func (v Verdict) Accepted() int {
	n := v.Unchanged + len(v.Write)
	if v.Region != nil {
		n++
	}
	return n
}

func (v *Verdict) refuse(app fleet.App, code Code, winning uint64, format string, args ...any) {
	v.Refused = append(v.Refused, Refusal{app, code, winning, fmt.Sprintf(format, args...)})
}

// Judge judges presence records that a reporter sent. Records with unchanged content
// need no write, whatever their timestamp is.
func (c *Core) Judge(now instant.Instant, reporter fleet.Worker, offers []appreport.Record) Verdict {
	var v Verdict
	var down []appreport.Record
	seen := make(map[fleet.App]bool, len(offers))
	for _, r := range offers {
		if seen[r.App] {
			v.refuse(r.App, BadRecord, 0, "the batch has two records for the same app")
			continue
		}
		seen[r.App] = true
		err := r.Check()
		if err == nil && r.Region != c.cfg.Region {
			err = fmt.Errorf("the record is for region %q, want %q", r.Region, c.cfg.Region)
		}
		if err != nil {
			v.refuse(r.App, BadRecord, 0, "%v", err)
			continue
		}
		r.BrakedSince, r.Arrived = 0, int64(r.Rank.Timestamp) // set by global nodes, not by reporters
		have := c.rows[r.App].record()
		if !c.judgeRank(now, &v, r.App, reporter, r.Rank) || c.needsNoWrite(&v, r, have) {
			continue
		}
		if r.Class == 0 {
			down = append(down, r)
			continue
		}
		if have != nil && have.Class > 0 {
			r.Arrived = have.Arrived
		}
		v.Write = append(v.Write, r)
	}
	c.judgeWithdrawals(now, &v, down)
	return v
}

// needsNoWrite reports whether a record is unchanged, or refused because it lost.
func (c *Core) needsNoWrite(v *Verdict, r appreport.Record, have *appreport.Record) bool {
	switch {
	case have == nil:
		if r.Class == 0 {
			v.Unchanged++ // nothing to withdraw
			return true
		}
		return false
	case have.Class == r.Class && have.Rank.Generation == r.Rank.Generation && have.BrakedSince == 0:
		v.Unchanged++
		return true
	case r.Rank.Compare(have.Rank) <= 0:
		v.refuse(r.App, Lost, have.Rank.Timestamp, "superseded by the report with timestamp %d from %s", have.Rank.Timestamp, have.Rank.Reporter)
		return true
	}
	return false
}

// judgeRank refuses a record if its reporter, generation or timestamp is not permitted.
func (c *Core) judgeRank(now instant.Instant, v *Verdict, app fleet.App, reporter fleet.Worker, r appreport.Rank) bool {
	top := max(uint64(max(now.UnixMilli(), 0))+Drift, c.maxTimestamp+1)
	switch g, known := c.Generation(); {
	case r.Reporter != reporter:
		v.refuse(app, BadRecord, 0, "the record says that node %q reported it, but the session belongs to %q", r.Reporter, reporter)
	case !known:
		v.refuse(app, BadNode, 0, "region %q is unknown to this global node", c.cfg.Region)
	case r.Generation != g:
		v.refuse(app, BadNode, 0, "the report has generation %v, but the region is in generation %v (each restore from a backup starts a new generation)", r.Generation, g)
	case r.Timestamp > top:
		v.refuse(app, BadNode, 0, "the report's timestamp %d is in the future (the limit is %d): check the clocks", r.Timestamp, top)
	default:
		return true
	}
	return false
}

// JudgeRegion judges the record that a reporter sent about its region.
func (c *Core) JudgeRegion(now instant.Instant, reporter fleet.Worker, r appreport.Region) Verdict {
	var v Verdict
	err := r.Check()
	if err == nil && r.Name != c.cfg.Region {
		err = fmt.Errorf("the record is for region %q, want %q", r.Name, c.cfg.Region)
	}
	if err != nil {
		v.refuse("", BadRecord, 0, "%v", err)
		return v
	}
	if !c.judgeRank(now, &v, "", reporter, r.Rank) {
		return v
	}
	have, ok := c.Region()
	switch {
	case ok && have.SameContent(r) && have.Rank.Generation == r.Rank.Generation:
		v.Unchanged++
	case ok && r.Rank.Compare(have.Rank) <= 0:
		v.refuse("", Lost, have.Rank.Timestamp, "superseded by the report with timestamp %d from %s", have.Rank.Timestamp, have.Rank.Reporter)
	default:
		v.Region = &r
	}
	return v
}

// judgeWithdrawals asks the brake for each withdrawal, in the order that
// appreport.CompareWithdrawals defines.
func (c *Core) judgeWithdrawals(now instant.Instant, v *Verdict, down []appreport.Record) {
	if len(down) == 0 {
		return
	}
	terms := make(map[fleet.App]appreport.Digest, len(down))
	for _, r := range down {
		terms[r.App] = c.hasher.App(r.App)
	}
	slices.SortFunc(down, func(a, b appreport.Record) int {
		return appreport.CompareWithdrawals(terms[a.App], terms[b.App], string(a.App), string(b.App))
	})
	brake := c.counts.brake(now.UnixMilli())
	released := c.Released(now)
	for _, r := range down {
		have := c.rows[r.App].record()
		r.Arrived = have.Arrived
		if have.BrakedSince > 0 {
			r.WithdrawnSince = min(r.WithdrawnSince, have.BrakedSince)
		}
		switch {
		case r.Residence(now.UnixMilli()) < c.counts.minAge: // a short-lived app, such as a job or a preview, ended
		case released:
			brake.CountLost(r.WithdrawnSince)
		case brake.Admit(r.WithdrawnSince):
		case c.cfg.Observe:
			brake.CountLost(r.WithdrawnSince)
			c.wouldHold++
			c.letThroughAt = now.Mono
		default:
			v.Braked++
			if have.BrakedSince == 0 {
				r.Class, r.BrakedSince, r.WithdrawnSince = have.Class, r.WithdrawnSince, 0
				v.MarkBraked = append(v.MarkBraked, r)
			}
			continue
		}
		v.Write = append(v.Write, r)
	}
}
