package catalog

import (
	"iter"
	"sync"
)

// Cursor is a place in the sequence of a catalog's changes. The zero Cursor is the start.
type Cursor uint64

// ChangedApps returns the apps whose View changed after a cursor, in no order and perhaps
// several times, and the cursor for the next call. If all is true, too many changed to list
// them, and any app may have. The loss of a router changes every View, and is not listed.
// Changed says when to call it again.
func (c *Client) ChangedApps(after Cursor) (apps []string, all bool, next Cursor) {
	return c.changes.since(after)
}

// changeLog keeps the names of the apps that changed last. Safe for concurrent use.
type changeLog struct {
	mu    sync.Mutex
	names [1024]string // a ring
	count Cursor
}

func (l *changeLog) add(apps iter.Seq[string]) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for app := range apps {
		l.names[l.count%Cursor(len(l.names))] = app
		l.count++
	}
}

// last returns the cursor after all changes so far.
func (l *changeLog) last() Cursor {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.count
}

func (l *changeLog) since(after Cursor) (apps []string, all bool, next Cursor) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.count-after > Cursor(len(l.names)) {
		return nil, true, l.count
	}
	for i := after; i < l.count; i++ {
		apps = append(apps, l.names[i%Cursor(len(l.names))])
	}
	return apps, false, l.count
}
