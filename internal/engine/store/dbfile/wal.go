package dbfile

import (
	"context"
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/host/system/mount"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

// Sizes of the log, in bytes.
const (
	walPage   = 4096 + 24 // a page with its header
	walStep   = 16 << 20  // growth of the log from one checkpoint to the next
	WaitAbove = 48 << 20  // peers' records wait while the log is longer and a checkpoint runs
	walLocal  = 128 << 20 // so do local writes
	walIdle   = 4 << 20   // a longer file is truncated when writes have stopped
)

const (
	pauseLimit = 50 * time.Millisecond  // longest time that a local write waits for a checkpoint
	pauseStep  = 100 * time.Millisecond // between two checks whether the log is shorter
)

// pinAlarm is the size in bytes from which on a log message names the readers of a log that cannot
// start over.
const pinAlarm = 64 << 20

// Log is the write-ahead log of a file. Its checkpoints copy pages from the log into the file, on
// a connection of their own and in PASSIVE mode, in which they and the writes never wait for each
// other.
//
// The log starts over from its beginning only when all of it is in the file and nobody reads it.
// Writes without a pause would never let that happen, so from some size on they wait for the
// running checkpoint.
type Log struct {
	f      *File
	c      *Conn
	wake   chan struct{} // of size 1
	paused atomic.Bool   // peers' records wait until the log is shorter
	used   atomic.Int64  // bytes of the log after the last commit
	room   atomic.Int64  // size that the log could reach on its disk
	pins   atomic.Pointer[[]string]

	dirty  atomic.Bool  // there were commits since the last checkpoint
	shrink atomic.Bool  // the next checkpoint truncates the file
	kicked atomic.Int64 // value of used when the last checkpoint began

	// Sizes in bytes: above Max, peers' records wait; above Alarm, a log message names the
	// readers. Only tests change them, under the store's write lock.
	Max, Alarm int64

	warned time.Time // owned by Run

	mu   sync.Mutex
	done chan struct{} // closed at the end of the requested checkpoint; nil if none is requested
}

func newLog(f *File) (*Log, error) {
	c, err := OpenConn(f.cfg.Path, "rw")
	if err != nil {
		return nil, err
	}
	if err := c.Script("PRAGMA wal_autocheckpoint = 0; PRAGMA synchronous = NORMAL"); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	k := &Log{f: f, c: c, wake: make(chan struct{}, 1), Max: f.cfg.MaxLog, Alarm: pinAlarm}
	k.MeasureRoom()
	return k, nil
}

// MeasureRoom looks at the disk, which other programs may have filled.
func (k *Log) MeasureRoom() { k.room.Store(k.Size() + mount.SpaceOf(k.f.cfg.Path).Free) }

// Room returns the size that the log could reach on its disk, as of the last MeasureRoom.
func (k *Log) Room() int64 { return k.room.Load() }

// scaled returns size, or less on a disk that is nearly full: one part in so many of the room.
func (k *Log) scaled(size, parts int64) int64 { return min(size, max(k.room.Load()/parts, 64*walPage)) }

// limit returns the size from which on peers' records wait. It is lower than Max on a small disk.
func (k *Log) limit() int64 { return min(k.Max, max(k.room.Load()/3*2, pinAlarm)) }

// shedReaders ends the long reads that can be repeated, once the log has a third of its room.
func (k *Log) shedReaders(size int64) {
	if size < max(k.room.Load()/3, 2*walStep) {
		return
	}
	for _, r := range k.f.Readers.list() {
		if r.GiveWay != nil {
			r.GiveWay()
		}
	}
}

// Wrote is called after each commit with the number of pages in the log.
func (k *Log) Wrote(pages int) {
	now := int64(pages) * walPage
	defer k.pause(now >= k.limit())
	k.used.Store(now)
	k.dirty.Store(true)
	if now < k.kicked.Load() {
		k.kicked.Store(0) // the log has started over
	}
	if now-k.kicked.Load() >= k.scaled(walStep, 8) {
		k.kick()
	}
}

// pause sets whether peers' records wait for a shorter log, and logs a change.
func (k *Log) pause(on bool) {
	if k.paused.Swap(on) != on {
		k.f.cfg.Logger.Warn("applying changes from peers is paused while the write-ahead log is over its limit", "paused", on, "bytes", k.used.Load(), "limit", k.limit())
	}
}

// Paused reports whether peers' records wait until the log is shorter.
func (k *Log) Paused() bool { return k.paused.Load() }

// Behind reports whether WaitRemote would wait.
func (k *Log) Behind() bool { return k.paused.Load() || k.behind(k.scaled(WaitAbove, 4)) != nil }

// WaitRemote is called before peers' records are written. It waits while the log is too long, or a
// checkpoint has fallen behind.
func (k *Log) WaitRemote(ctx context.Context) error {
	for k.paused.Load() {
		select {
		case <-time.After(pauseStep):
		case <-k.f.stopped:
			return store.ErrClosed
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	done := k.behind(k.scaled(WaitAbove, 4))
	if done == nil {
		return nil
	}
	select {
	case <-done:
		return nil
	case <-k.f.stopped:
		return store.ErrClosed
	case <-ctx.Done():
		return ctx.Err()
	}
}

// WaitLocal is called before a write of this node. It waits for a checkpoint that has fallen far
// behind, but not for long. SQL also pauses while the log has a quarter of its room: on a small disk,
// a burst would fill the rest before the process that makes backups lets the log start over.
func (k *Log) WaitLocal(ctx context.Context, sql bool) {
	if sql && k.used.Load() > max(k.room.Load()/4, walIdle) {
		_ = backoff.Wait(ctx, pauseLimit) // the write sees the end of ctx
	}
	done := k.behind(k.scaled(walLocal, 4))
	if done == nil {
		return
	}
	t := time.NewTimer(pauseLimit)
	defer t.Stop()
	select {
	case <-done:
	case <-t.C:
	case <-k.f.stopped:
	}
}

// Idle begins a checkpoint if there were commits since the last one, or if the file is large.
func (k *Log) Idle() {
	large := k.Size() > walIdle
	if k.shrink.Store(large); large || k.dirty.Load() {
		k.kick()
	}
}

// Checkpoint begins a checkpoint, unless one is running. The channel is closed at its end.
func (k *Log) Checkpoint() <-chan struct{} {
	k.kick()
	return k.behind(0)
}

// Used returns the size of the part of the log that is in use, in bytes. The file may be larger.
func (k *Log) Used() int64 { return k.used.Load() }

// kick requests a checkpoint, unless one is requested already.
func (k *Log) kick() {
	k.kicked.Store(k.used.Load())
	k.mu.Lock()
	asked := k.done != nil
	if !asked {
		k.done = make(chan struct{})
	}
	k.mu.Unlock()
	if !asked {
		k.dirty.Store(false)
		k.wake <- struct{}{} // never blocks, as no checkpoint was requested
	}
}

// behind returns a channel that is closed at the end of the running checkpoint. It returns nil if
// none is running or the log is not longer than limit.
func (k *Log) behind(limit int64) <-chan struct{} {
	if k.used.Load() < limit {
		return nil
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.done
}

// Run runs the requested checkpoints, until the file stops.
func (k *Log) Run() {
	for {
		select {
		case <-k.wake:
			k.checkpoint()
		case <-k.f.stopped:
			return
		}
	}
}

func (k *Log) checkpoint() {
	var pages, moved int64
	err := k.c.Rows(context.Background(), "PRAGMA wal_checkpoint(PASSIVE)", nil, func(r []record.Value) error {
		pages, moved = r[1].Int, r[2].Int
		return nil
	})
	if k.shrink.Swap(false) && err == nil && moved == pages && !k.dirty.Load() {
		err = k.truncate()
	}
	k.f.cfg.Checkpointed()
	if err = k.f.FailRead(err); err != nil {
		k.f.cfg.Logger.Warn("cannot checkpoint the write-ahead log", "err", err)
	}
	k.MeasureRoom()
	if moved < pages {
		k.shedReaders(pages * walPage)
	}
	k.lookForPins(pages*walPage, moved < pages)
	k.mu.Lock()
	close(k.done)
	k.done = nil
	k.mu.Unlock()
}

// truncate empties the file of the log, unless somebody reads or writes it. It does not wait for
// them, because it holds SQLite's write lock meanwhile.
func (k *Log) truncate() error {
	return errors.Join(k.c.Script("PRAGMA busy_timeout = 0; PRAGMA wal_checkpoint(TRUNCATE)"), k.c.Script("PRAGMA busy_timeout = "+busyTimeout))
}

// Size returns the size of the log's file in bytes.
func (k *Log) Size() int64 {
	fi, err := os.Stat(k.f.cfg.Path + "-wal")
	if err != nil {
		return 0
	}
	return fi.Size()
}
