package chain

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"
	"time"

	"github.com/superfly/ltx"
	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/storage"
)

// FormatTime formats a time with the precision of the files, so that it can be
// passed to Restore.
func FormatTime(t time.Time) string { return ltx.FormatTimestamp(t) }

// NotRestorableError says why the database cannot be restored as of a time.
type NotRestorableError struct {
	Why     string
	Damaged bool      // the reason is a damaged or missing file, which Why names
	Last    time.Time // the latest time before it that can be restored; zero if there is none
}

func (e *NotRestorableError) Error() string {
	if e.Last.IsZero() {
		return e.Why + "; no earlier checkpoint can be restored"
	}
	return fmt.Sprintf("%s; the latest time that can be restored is %s", e.Why, FormatTime(e.Last))
}

// find returns the state as of a time, or the last one if at is zero.
func (c *Chain) find(at time.Time) (state, error) {
	var s state
	for _, x := range c.states() {
		// A state that is older than one before it was made by a slow clock, and may have later writes.
		fits := !x.at.After(at) && !x.at.Before(s.at.Add(-maxCopyAge))
		if at.IsZero() || fits {
			s = x
		}
	}
	if s.to == c.lastKnown() {
		if c.completeErr != nil && (at.IsZero() || !at.Equal(s.at)) {
			return s, &NotRestorableError{c.completeErr.Error(), true, s.at}
		}
		end := s.at
		if c.complete.At.After(end) {
			end = c.complete.At
		}
		if at.After(end.Add(maxCopyAge)) {
			return s, &NotRestorableError{fmt.Sprintf("the checkpoints end at %s, before the requested time %s", FormatTime(end), FormatTime(at)), false, s.at}
		}
		return s, nil
	}
	if s.to > 0 && at.Equal(s.at) {
		return s, nil
	}
	next := c.missing(s.to + 1)
	for _, f := range c.files {
		if !f.covers(s.to + 1) {
			continue
		}
		if f.damage != nil && (at.IsZero() || !f.at.After(at)) {
			return s, &NotRestorableError{f.String(), true, s.at}
		}
		if next.damage == errMissing {
			next = f
		}
	}
	if next.damage == errMissing {
		return s, &NotRestorableError{next.String(), true, s.at}
	}
	if s.to == 0 {
		return s, &NotRestorableError{fmt.Sprintf("the first checkpoint is from %s, after the requested time %s", FormatTime(next.at), FormatTime(at)), false, s.at}
	}
	return s, nil
}

// Progress is called with the number of bytes read so far and in total.
type Progress func(done, total int64)

// progressCounter returns a function that adds bytes read and calls tell, which may be
// nil. Several goroutines may call it.
func progressCounter(tell Progress, files []*file) func(n int) {
	var total int64
	for _, f := range files {
		total += f.size
	}
	var mu sync.Mutex
	var done int64
	return func(n int) {
		if tell == nil {
			return
		}
		mu.Lock()
		defer mu.Unlock()
		done += int64(n)
		tell(done, total)
	}
}

// Restore writes the database as of a time to a new file. If at is zero, it
// restores the latest checkpoint. It returns the time of the restored checkpoint.
func (c *Chain) Restore(ctx context.Context, at time.Time, to string, tell Progress) (time.Time, error) {
	for {
		s, err := c.find(at)
		if err != nil {
			return s.at, err
		}
		damaged, err := c.write(ctx, s, to, tell)
		if damaged == nil {
			return s.at, err
		}
		if !errors.Is(err, fs.ErrNotExist) {
			damaged.damage = err // other files may contain the same transactions
			continue
		}
		if err := c.reopen(ctx); err != nil {
			return s.at, err
		}
	}
}

// reopen lists the files again after one has disappeared: the copying node
// merges old files.
func (c *Chain) reopen(ctx context.Context) error {
	fresh, err := Open(ctx, c.in, c.folder)
	if err == nil {
		*c = *fresh
	}
	return err
}

// write restores a state. If a file is damaged, it returns that file and the
// error.
func (c *Chain) write(ctx context.Context, s state, to string, tell Progress) (damaged *file, err error) {
	db, err := os.OpenFile(to, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err = errors.Join(err, db.Close()); err != nil {
			err = errors.Join(err, os.Remove(to))
		}
	}()
	var plan []*file
	for has := ltx.TXID(0); has < s.to; has = plan[len(plan)-1].to {
		plan = append(plan, c.longestFrom(has, s.to))
	}
	count := progressCounter(tell, plan)
	var size int64
	for _, f := range plan {
		size, err = f.apply(ctx, db, count)
		if errors.As(err, new(writeError)) || storage.Unreachable(err) || ctx.Err() != nil {
			return nil, errors.Join(err, ctx.Err())
		} else if err != nil {
			return f, err
		}
	}
	return nil, errors.Join(db.Truncate(size), db.Sync())
}

// longestFrom returns the undamaged file that continues a database with the
// transactions up to has, and reaches furthest without passing last. For every
// state from states there is one.
func (c *Chain) longestFrom(has, last ltx.TXID) (best *file) {
	for _, f := range c.files {
		if f.damage == nil && f.from <= has+1 && f.to > has && f.to <= last {
			best = f
		}
	}
	return best
}

// discardPages discards pages.
type discardPages struct{}

func (discardPages) WriteAt(p []byte, _ int64) (int, error) { return len(p), nil }

// parallelReads is how many files ReadAll reads in parallel.
const parallelReads = 8

// ReadAll reads every file completely, so that Damage reports every changed byte.
func (c *Chain) ReadAll(ctx context.Context, tell Progress) error {
	read := map[string]error{} // damage by file name
	for {
		var left []*file
		for _, f := range c.files {
			if damage, ok := read[f.name]; ok {
				f.damage = damage
			} else if f.damage == nil {
				left = append(left, f)
			}
		}
		readers, reading := errgroup.WithContext(ctx)
		readers.SetLimit(parallelReads)
		count := progressCounter(tell, left)
		for _, f := range left {
			readers.Go(func() error {
				if _, f.damage = f.apply(reading, discardPages{}, count); storage.Unreachable(f.damage) {
					return f.damage
				}
				return reading.Err()
			})
		}
		if err := readers.Wait(); err != nil {
			return err
		}
		gone := false
		for _, f := range left {
			if errors.Is(f.damage, fs.ErrNotExist) {
				gone = true
			} else {
				read[f.name] = f.damage
			}
		}
		if !gone {
			return nil
		}
		if err := c.reopen(ctx); err != nil {
			return err
		}
	}
}
