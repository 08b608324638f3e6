package history

import (
	"cmp"
	"slices"
	"time"
)

// AnyApp as Query.App selects the alarms and canary waits of all apps.
const AnyApp = "*"

// Query selects changes. The zero value selects all, except those that have Change.App.
type Query struct {
	After  uint64   // only changes with a higher number; a number that was never given out counts as zero
	Before uint64   // only changes with a lower number; zero for all
	FromMS int64    // only changes of this time or later
	What   []string // only changes with one of these values of What; empty for all
	App    string   // only changes of this app, also if it moved with many others; empty for all
	Limit  int      // only the newest so many; zero for all
}

// Changes is the answer to a Query.
type Changes struct {
	Changes    []Change `json:"changes" doc:"the matching changes, sorted by change number, lowest first"`
	Cut        bool     `json:"cut" doc:"true if earlier changes were left out because of the limit; to get them, pass the first change's number as the parameter 'before'"`
	KeptFromMS int64    `json:"kept_from_unix_ms" doc:"when this router's history begins"`

	Last uint64 `json:"last" doc:"the number of the router's latest change, even if the request's filters exclude it"`

	DroppedUntilMS int64 `json:"dropped_until_unix_ms,omitempty" doc:"changes up to this time may be missing because the history was full; absent if none is missing"`
}

// Changes returns the selected changes, and a channel that is closed at the next change.
func (l *Log) Changes(q Query) (Changes, <-chan struct{}) {
	now := time.Now().UnixMilli()
	q.FromMS = max(q.FromMS, now-Retention.Milliseconds())
	l.mu.Lock()
	found, dropped := l.state.find(q)
	out, updated := Changes{Last: l.state.Number, KeptFromMS: l.state.keptFrom(now), DroppedUntilMS: dropped}, l.updated
	l.mu.Unlock()

	slices.SortFunc(found, func(a, b *Change) int { return cmp.Compare(a.Number, b.Number) })
	if q.Limit > 0 && len(found) > q.Limit {
		found, out.Cut = found[len(found)-q.Limit:], true
	}
	out.Changes = make([]Change, len(found))
	for i, c := range found {
		out.Changes[i] = *c
	}
	return out, updated
}

// find returns the selected changes in any order. It may return more than the limit.
func (s *state) find(q Query) (found []*Change, droppedMS int64) {
	if q.After > s.Number { // it comes from another router
		q.After = 0
	}
	for class, p := range s.pools {
		if !q.selectsClass(class) {
			continue
		}
		if s.DroppedMS[class] >= q.FromMS {
			droppedMS = max(droppedMS, s.DroppedMS[class])
		}
		for _, sh := range p.shares {
			found = append(found, q.newest(sh.entries)...)
		}
	}
	return found, droppedMS
}

func (q Query) selectsClass(c class) bool {
	if c == perApp {
		return q.App != ""
	}
	if q.App == AnyApp || q.App != "" && c != classes["app"] {
		return false
	}
	return len(q.What) == 0 || slices.ContainsFunc(q.What, func(what string) bool { return classes[what] == c })
}

// newest returns the newest selected entries: one more than the limit, which shows a cut.
func (q Query) newest(entries []entry) (found []*Change) {
	for _, e := range slices.Backward(entries) {
		if e.Number <= q.After || q.Limit > 0 && len(found) > q.Limit {
			break
		}
		if c := q.selected(e.Change); c != nil {
			found = append(found, c)
		}
	}
	return found
}

// selected returns the part of a change that the query selects, or nil.
func (q Query) selected(c *Change) *Change {
	if c.AtMS < q.FromMS || q.Before > 0 && c.Number >= q.Before {
		return nil
	}
	if q.App != "" && slices.Contains(c.Apps, q.App) {
		one := appChange(c.Region, q.App, c.Good)
		one.Number, one.AtMS = c.Number, c.AtMS
		c = &one
	}
	if q.App != "" && q.App != AnyApp && !c.IsOf(q.App) || len(q.What) > 0 && !slices.Contains(q.What, c.What) {
		return nil
	}
	return c
}
