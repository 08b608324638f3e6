package history

import (
	"cmp"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

// Config configures a Log.
type Config struct {
	Dir    string       // directory of the file; empty keeps the history only in memory
	Router string       // name of this router
	Logger *slog.Logger // nil discards
}

// Log is the history of one router. Safe for concurrent use.
type Log struct {
	// Set by New, then constant.
	path    string // empty for no file
	log     *slog.Logger
	started time.Time
	wake    chan struct{} // of size 1: there is something to write

	moves appMoves

	mu      sync.Mutex // guards the fields below
	state   *state
	backlog backlog
	census  census
	updated chan struct{}      // closed at the next change
	nodes   map[process]string // state of each process in the last summary
}

// New reads the file, and records the router's start. It does not fail: it puts a file that it
// cannot read aside, and records that too.
func New(cfg Config) *Log {
	l := &Log{
		log: cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler)), started: time.Now(), wake: make(chan struct{}, 1),
		moves: appMoves{apps: map[appMove][]string{}}, state: newState(), updated: make(chan struct{}),
		backlog: backlog{incomplete: true}, // the file may end in a torn line
	}
	var damage error
	if cfg.Dir != "" {
		l.path = filepath.Join(cfg.Dir, File)
		damage = readFile(l.path, l.state)
	}
	l.recordStart(cfg.Router, l.state.AliveMS > 0 || damage != nil)
	if damage != nil {
		l.putAside(cfg.Router, damage)
	}
	return l
}

func (l *Log) recordStart(router string, restarted bool) {
	now := l.started.UnixMilli()
	start := Change{What: "router", Name: router, Text: "started; its history begins here", Good: true, SinceMS: min(now, l.state.AliveMS)}
	if start.SinceMS > 0 {
		last := time.UnixMilli(start.SinceMS)
		start.Text = fmt.Sprintf("started; it was down since %s (%v)", last.UTC().Format(time.RFC3339), l.started.Sub(last).Round(time.Second))
	}
	if l.state.BeganMS == 0 || l.state.BeganMS > now {
		l.state.BeganMS = now
	}
	if restarted {
		// The file may lack the last changes, whose numbers clients have seen. A router records
		// far less than one change a millisecond, so this skips them all.
		l.state.Number += uint64(max(0, now-max(0, start.SinceMS)))
	}
	l.state.expire(now)
	l.Add(start)
}

// Add records a change. It sets its number and time.
func (l *Log) Add(c Change) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c.AtMS, c.Text = time.Now().UnixMilli(), clean(c.Text, maxText)
	l.commit(record{Change: &c})
}

// Observe records what is new in a summary of the fleet: actions, alarms, warnings, states of nodes,
// figures and requests.
func (l *Log) Observe(f *overview.Fleet) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	l.observeActions(f, now.UnixMilli())
	l.observeAlarms(f, now)
	l.observeAppAlarms("alarm", f.Troubles, f, now)
	l.observeAppAlarms("warning", f.Warnings, f, now)
	l.observeJoins(f, now.UnixMilli())
	l.observeNodes(f, now.UnixMilli())
	l.observeFigures(f, now.UnixMilli())
	l.observeRequests(f, now.UnixMilli())
}

// commit numbers the change of a record, applies the record, and queues it for the file. The
// caller holds l.mu.
func (l *Log) commit(r record) {
	if r.Change != nil {
		r.Change.Number = l.state.Number + 1
		close(l.updated)
		l.updated = make(chan struct{})
	}
	line := r.encode()
	l.state.apply(r, len(line))
	l.backlog.add(line)
	wakeup.Send(l.wake)
}
