package devfleet

import (
	"cmp"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// Row names a row of a user's table in a region.
type Row struct {
	Table  string
	Worker fleet.Worker // that wrote it
	N      int
}

// Rows is what an answer shows of one region.
type Rows map[Row]bool

// history is what the Truth knows of a row whose insert was acknowledged.
type history struct {
	inserted time.Time // when the insert was acknowledged
	doomed   bool      // a delete was sent, so an answer may lack the row
	deleted  time.Time // when the first delete was acknowledged; zero if none was
}

// Write notes a transaction that is about to be sent to a node of a region. The caller calls
// acknowledged if the node confirms it. No row may be inserted twice.
func (t *Truth) Write(r fleet.Region, inserts, deletes []Row) (acknowledged func(at time.Time)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.rows[r] == nil {
		t.rows[r] = map[Row]*history{}
	}
	rows := t.rows[r]
	var doomed []*history
	for _, row := range deletes {
		if h := rows[row]; h != nil {
			h.doomed = true
			doomed = append(doomed, h)
		}
	}
	return func(at time.Time) {
		t.mu.Lock()
		defer t.mu.Unlock()
		for _, row := range inserts {
			rows[row] = &history{inserted: at}
		}
		for _, h := range doomed {
			h.deleted = cmp.Or(h.deleted, at)
		}
	}
}

// Judge compares the rows that an answer shows of a region with the writes that were acknowledged
// before its question. Any other write may have happened or not, so its rows are not judged.
func (t *Truth) Judge(r fleet.Region, shown Rows, asked time.Time) (lag Lag) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for row, h := range t.rows[r] {
		if h.doomed {
			lag.CountDelete(h.deleted, asked, shown[row])
		} else {
			lag.CountInsert(h.inserted, asked, shown[row])
		}
	}
	return lag
}

// Lag says how far an answer is behind the writes that were acknowledged before its question.
// It counts rows or machines.
type Lag struct {
	Live     int           // that the answer should show
	Deleted  int           // that it should not show
	Missing  int           // of the live ones
	Returned int           // of the deleted ones
	Age      time.Duration // of the oldest write that the answer lacks, at the time of the question
}

// CountInsert counts an insert, if it was acknowledged before the question. A zero time means
// that it never was.
func (l *Lag) CountInsert(acknowledged, asked time.Time, shown bool) {
	if acknowledged.IsZero() || !acknowledged.Before(asked) {
		return
	}
	l.Live++
	if !shown {
		l.Missing++
		l.Age = max(l.Age, asked.Sub(acknowledged))
	}
}

// CountDelete is CountInsert for a delete.
func (l *Lag) CountDelete(acknowledged, asked time.Time, shown bool) {
	if acknowledged.IsZero() || !acknowledged.Before(asked) {
		return
	}
	l.Deleted++
	if shown {
		l.Returned++
		l.Age = max(l.Age, asked.Sub(acknowledged))
	}
}

// Current reports whether the answer lacks no write.
func (l Lag) Current() bool { return l.Missing == 0 && l.Returned == 0 }

// Plus adds the lag of another answer.
func (l Lag) Plus(o Lag) Lag {
	return Lag{l.Live + o.Live, l.Deleted + o.Deleted, l.Missing + o.Missing, l.Returned + o.Returned, max(l.Age, o.Age)}
}
