package directory

import (
	"cmp"
	"unique"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
)

// row is the presence record of one app. A node has a million rows, so what they have in common
// is stored once.
type row struct {
	app       fleet.App
	seq       uint64 // of its last change; 0 once it is forgotten
	rank      appreport.EntryRank
	origin    unique.Handle[origin]
	timestamp uint64
	arrived   int64
	since     int64 // WithdrawnSince in class 0, otherwise BrakedSince
	class     appreport.Class
}

// origin says which gateway has reported a record.
type origin struct {
	region     fleet.Region
	generation appreport.Generation
	reporter   fleet.Worker
}

// set replaces the content by that of a record of the same app.
func (w *row) set(r appreport.Record, rank string) {
	w.rank, w.origin = appreport.NewEntryRank(rank), unique.Make(origin{r.Region, r.Rank.Generation, r.Rank.Reporter})
	w.class, w.timestamp, w.arrived, w.since = r.Class, r.Rank.Timestamp, r.Arrived, cmp.Or(r.WithdrawnSince, r.BrakedSince)
}

// record returns the content. It returns nil for a nil row.
func (w *row) record() *appreport.Record {
	if w == nil {
		return nil
	}
	o := w.origin.Value()
	r := &appreport.Record{
		Region: o.region, App: w.app, Class: w.class, Arrived: w.arrived,
		Rank: appreport.Rank{Generation: o.generation, Timestamp: w.timestamp, Reporter: o.reporter},
	}
	if w.class == 0 {
		r.WithdrawnSince = w.since
	} else {
		r.BrakedSince = w.since
	}
	return r
}

// isBraked reports whether the brake holds the app's withdrawal back.
func (w *row) isBraked() bool { return w != nil && w.class > 0 && w.since > 0 }
