package subscription

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// content has the rows of a watch and its last changes. Guarded by Watch.mu.
type content struct {
	ready       bool            // the query was run since the watch was activated
	unread      bool            // the watch is new: no reader has got anything of it
	rows        map[string]*Row // by identity; only written by apply, which one evaluator calls at a time; nil until they are loaded
	origins     *origins        // nil unless the plan needs them
	bytes       int             // size of rows
	originBytes int             // size of origins, as Engine.originBytes counts it
	progress    progress
	recent      []Change // the last changes; its elements are never modified
	size        int      // size of recent
	latest      *result  // for readers of snapshots; nil if none came since the last change
}

// check returns an error if the changes that follow the change after cannot be read.
func (c *content) check(after uint64) error {
	switch p := c.progress; {
	case after > p.last:
		return fmt.Errorf("%w: requested change %d, but the latest is %d", ErrFuture, after, p.last)
	case after+1 < p.from:
		return fmt.Errorf("%w: requested change %d, but the oldest available is %d", ErrBehind, after+1, p.from)
	}
	return nil
}

// result returns the rows, sorted by id. All callers get the same result until the next
// change.
func (c *content) result() *result {
	if c.latest == nil {
		c.latest = &result{change: c.progress.last, bytes: c.bytes, rows: make([]Row, 0, len(c.rows))}
		for _, r := range c.rows {
			c.latest.rows = append(c.latest.rows, *r)
		}
		slices.SortFunc(c.latest.rows, func(a, b Row) int { return cmp.Compare(a.ID, b.ID) })
	}
	return c.latest
}

// apply adds a step. It returns the previous result, if that is outdated and readers may
// still read it.
func (c *content) apply(s step) (old *result) {
	maps.Copy(c.rows, s.initial)
	if len(s.changes) > 0 {
		old, c.latest = c.latest, nil
	}
	for i, change := range s.changes {
		if change.Kind == Delete {
			delete(c.rows, s.identity[i])
		} else {
			c.rows[s.identity[i]] = &Row{change.Row.ID, change.Row.Cells}
		}
	}
	c.bytes += s.bytes
	c.progress, c.ready, c.unread = s.progress, true, false
	c.recent = append(c.recent, s.changes...)
	for _, change := range s.changes {
		c.size += change.size()
	}
	drop := 0
	for drop < len(c.recent) && (len(c.recent)-drop > maxRecent || c.size > maxRecentSize) {
		c.size -= c.recent[drop].size()
		drop++
	}
	c.recent = c.recent[drop:]
	return old
}
