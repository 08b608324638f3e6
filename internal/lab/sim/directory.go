package sim

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/global/directory"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
	"github.com/firebreak-dev/firebreak/region/report"
)

// reports is the table that a global node has for each region: a row for each app that the
// region has reported, one for the region itself, and one for its generation.
const reports = "reports"

var reportTable = schema.Table{
	Name: reports, Kind: record.Ranked, Key: []schema.Column{text("subject")}, RankBy: []string{"generation", "stamp", "reporter"},
	Columns: []schema.Column{number("generation"), number("stamp"), text("reporter"), text("entry")},
}.WithIDs()

// regionDirectory runs the directory core of one region at a global node. The core is fed with
// the rows of the shard's store. It judges what the region reports.
type regionDirectory struct {
	replica  *replica
	core     *directory.Core
	versions map[string]record.Position // of each row that the core has, by subject
}

func newDirectory(r *replica) *regionDirectory {
	d := &regionDirectory{r, directory.New(directory.Config{Fleet: fleetName, Region: fleet.Region(r.Name)}), map[string]record.Position{}}
	d.core.PutGeneration(generationOf(0), "")
	d.read()
	d.tick()
	return d
}

func (d *regionDirectory) now() instant.Instant {
	return instant.Of(d.replica.proc.Wall(), d.replica.fleet.world.Now())
}

func (d *regionDirectory) tick() {
	d.core.Tick(d.now())
	d.replica.proc.World.After(pathEvery, d.replica.proc.Life, d.tick)
}

// generationOf returns a region's generation as global nodes write it.
func generationOf(number int) appreport.Generation {
	return appreport.Generation{Number: uint64(number) + 1, Bits: 1}
}

// read feeds the core with the rows of the store that have changed.
func (d *regionDirectory) read() {
	if d == nil || d.replica.Store == nil {
		return
	}
	d.replica.scan(reports, func(row store.Row, at record.Position) {
		if d.versions[row[0].Data] == at {
			return
		}
		d.versions[row[0].Data] = at
		rec, err := reportTable.Record(row, "")
		must(err)
		rank := string(rec.Rank(at))
		var e directory.Entry
		must(json.Unmarshal([]byte(row[4].Data), &e))
		switch {
		case e.Presence != nil:
			d.core.Put(*e.Presence, rank)
		case e.Region != nil:
			d.core.PutRegion(*e.Region, rank)
		default:
			d.core.PutGeneration(*e.Generation, rank)
		}
	})
}

// list stores an entry under a subject, unless the one that is there ranks higher.
func (r *replica) list(subject string, rank appreport.Rank, e directory.Entry) {
	text, err := json.Marshal(e)
	must(err)
	r.put(reports, record.Of(subject), record.Of(int64(rank.Generation.Number)), record.Of(int64(rank.Timestamp)), record.Of(string(rank.Reporter)), record.Of(string(text)))
}

// judge judges a message of a reporter, stores the changes, and answers.
func (d *regionDirectory) judge(o *reporter, m report.Message, s *kernel.Session) (v directory.Verdict) {
	from := fleet.Worker(o.proc.Name)
	switch {
	case m.Confirmation != nil:
		d.confirm(*m.Confirmation)
		return v
	case m.Region != nil:
		v = d.core.JudgeRegion(d.now(), from, *m.Region)
	default:
		v = d.core.Judge(d.now(), from, m.Presence)
	}
	for _, p := range slices.Concat(v.Write, v.MarkBraked) {
		d.replica.list("app "+string(p.App), p.Rank, directory.Entry{Presence: &p})
	}
	if v.Region != nil {
		d.replica.list("region", v.Region.Rank, directory.Entry{Region: v.Region})
	}
	for _, r := range v.Refused {
		s.Send(true, func() {
			o.hear(report.Refused{Global: m.Global, App: r.App, Code: report.Code(r.Code), WinningStamp: r.WinningStamp, Reason: r.Reason})
		})
	}
	s.Send(true, func() { o.hear(report.Accepted{Global: m.Global, Records: v.Accepted()}) })
	return v
}

// confirm passes a confirmation to the core. Its token is the time at which it was asked for.
func (d *regionDirectory) confirm(c report.Confirmation) {
	now := d.now()
	err := d.core.Confirm(now, directory.Confirmation{
		Generation: c.Generation, Reporter: c.Reporter, Boot: c.Boot, Digest: c.Digest, Offered: uint32(c.Offered), Withheld: c.Withheld, Age: now.Mono - time.Duration(c.Token),
	})
	if g, _ := d.core.Generation(); err != nil && c.Generation == g { // a node that missed a reseed still reports
		d.replica.fleet.world.Fail(fmt.Errorf("%s refuses a confirmation: %w", d.replica.ID(), err))
	}
}

// subscription brings the changes of a directory to a reporter or to the router.
type subscription struct {
	*kernel.Session
	directory      *regionDirectory
	seq, confirmed uint64 // versions of the directory that were sent last
	begun          bool   // everything was sent once
}

// subscribe connects a client with the directory of a region at p, a global node. It returns
// nil if p cannot be reached.
func (p *process) subscribe(client string, life *kernel.Life, region string) *subscription {
	if !p.Up() {
		return nil
	}
	s := p.World.Net.Session(client, string(p.Name), life, p.Life, region)
	if s.Broken() {
		return nil
	}
	return &subscription{Session: s, directory: p.shard(region).directory}
}

// changes asks for the entries that have changed since the last call, at first for all. Take is
// called if there is news, and also gets the reporters that are confirmed.
func (s *subscription) changes(take func(entries []directory.Entry, first bool, confirmed []fleet.Worker)) {
	s.Send(false, func() {
		core, first := s.directory.core, !s.begun
		if !first && s.seq == core.Seq() && s.confirmed == core.ConfirmedVersion() {
			return
		}
		entries, confirmed := core.ChangesSince(s.seq, 10_000), core.Confirmed(s.directory.now())
		s.seq, s.confirmed, s.begun = core.Seq(), core.ConfirmedVersion(), true
		s.Send(true, func() { take(entries, first, confirmed) })
	})
}
