package history

import (
	"context"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/timescale"
)

const (
	aliveEvery   = 30 * time.Second // between two signs of life, and two attempts after an error
	rewriteEvery = 24 * time.Hour   // removes what has expired from the file
	maxAppended  = 8 << 20          // bytes appended between two rewrites
	maxBacklog   = 4 << 20          // bytes that wait for the disk
)

// backlog has the lines that are not in the file yet. When it is full it drops them all, and
// the next write replaces the file with the state. So nothing is lost.
type backlog struct {
	lines      []byte
	incomplete bool // the file and lines together do not give the state
}

func (b *backlog) add(line []byte) {
	if b.incomplete || len(b.lines)+len(line) > maxBacklog {
		*b = backlog{incomplete: true}
		return
	}
	b.lines = append(b.lines, line...)
}

// writer is what Run knows of the file.
type writer struct {
	appended  int // bytes since the last rewrite
	rewritten time.Time
	failed    bool // the last write failed, and may have left a torn line
}

// Run writes the file until ctx ends, and then once more. It returns nil.
func (l *Log) Run(ctx context.Context) error {
	tick := time.NewTicker(aliveEvery)
	defer tick.Stop()
	var w writer
	for {
		wake := l.wake
		if w.failed {
			wake = nil // the next attempt waits for the ticker
		}
		select {
		case <-wake:
		case <-tick.C:
			l.recordAlive()
		case <-ctx.Done():
			l.recordAlive()
			l.write(&w)
			return nil
		}
		l.write(&w)
	}
}

func (l *Log) recordAlive() {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now().UnixMilli()
	l.state.expire(now)
	l.commit(record{AliveMS: now})
}

// write brings the file up to date.
func (l *Log) write(w *writer) {
	lines, all := l.takeBacklog(w)
	var err error
	switch {
	case l.path == "":
		return
	case all != nil:
		err = replaceFile(l.path, all)
		w.appended, w.rewritten = 0, time.Now()
	case len(lines) > 0:
		err = appendFile(l.path, lines)
		w.appended += len(lines)
	default:
		return
	}
	if err != nil && !w.failed {
		l.log.Warn("cannot write the history file; the history is kept in memory", "path", l.path, "err", err)
	}
	w.failed = err != nil
}

// takeBacklog empties the backlog. It returns the lines to append, or else all records if the
// file must be replaced.
func (l *Log) takeBacklog(w *writer) (lines []byte, all []record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	b := l.backlog
	l.backlog = backlog{}
	if l.path != "" && (b.incomplete || w.failed || w.appended+len(b.lines) > maxAppended || time.Since(w.rewritten) > timescale.Of(rewriteEvery)) {
		return nil, l.state.records()
	}
	return b.lines, nil
}
