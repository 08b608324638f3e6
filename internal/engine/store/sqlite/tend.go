package sqlite

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/host/system/mount"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
)

const (
	busyEvery    = time.Second      // from one round to the next while there are writes
	idleEvery    = 10 * time.Second // and while there are none
	trimEvery    = 1000             // entries between two deletions from the log
	releaseEvery = 10 * time.Second // between two calls of releaseMemory that do something
	lookCrashed  = time.Minute      // between two attempts to merge records that ended the process
)

// The log has the size of one part in maxLogShare of the file, within these limits in bytes: to a
// reader that is further behind, the rows themselves cost less. Entries that an open feed has not
// read stay until the upper limit, or until the log has Config.FeedKeep newer ones.
const (
	minLogBytes  = 16 << 20
	maxLogBytes  = 256 << 20
	maxDiskShare = 8  // on a small disk, the upper limit is one part in so many of the space that the file could use
	logOverhead  = 32 // what an entry takes on disk besides its data
)

// tender does the regular maintenance of a store, in a goroutine of its own.
type tender struct {
	db   *DB
	kick chan struct{} // of size 1: there is something to do

	minLog, maxLog atomic.Int64 // minLogBytes and maxLogBytes; tests set lower ones
	logRoom        atomic.Int64 // bytes by which the log may grow until it is measured again

	// Owned by tend.
	looked time.Time // when records that ended the process were tried last
	saved  uint64    // number of commits when positions and vector were saved last
	read   uint64    // number up to which all feeds had read at readAt
	readAt time.Time
}

// wakeIfDue wakes the tender if a step of the schema is due. It is called after every commit, and
// when the write lock is released without one.
func (t *tender) wakeIfDue() {
	if t.nextSchema() == 0 {
		t.wake()
	}
}

// logged counts a new entry of the log, and wakes the tender once the log is to be measured.
func (t *tender) logged(data []byte) {
	size := int64(len(data) + logOverhead)
	if room := t.logRoom.Add(-size); room <= 0 && room+size > 0 {
		t.wake()
	}
}

// wake starts the next round at once.
func (t *tender) wake() { wakeup.Send(t.kick) }

// tend runs the maintenance until the file stops. Each round does a little of every task, under
// the write lock like any write, so that nothing waits for a long task.
//
// The watchdog is called in each round, and before each statement of the writing connection. So it
// notices if a statement hangs or the write lock is never released.
func (t *tender) tend() {
	timer := time.NewTimer(0)
	defer timer.Stop()
	written := uint64(0)
	for {
		select {
		case <-t.db.file.Stopped():
			return
		case <-t.kick:
		case <-timer.C:
		}
		next := min(t.changeSchema(), idleEvery)
		t.db.cfg.Progress()
		t.db.file.Log.MeasureRoom()
		t.retryCrashes()
		t.trim()
		t.releaseMemory()
		if t.db.file.Log.Paused() {
			t.shortenLog()
			next = min(next, busyEvery)
		}
		if now := t.db.writer.commits.Load(); now != written {
			written, next = now, min(next, busyEvery)
		} else {
			t.db.file.Log.Idle()
		}
		timer.Reset(next)
	}
}

// changeSchema does the next step of a schema change, if one is due. It returns when to call it
// again.
func (t *tender) changeSchema() time.Duration {
	next := idleEvery
	_ = t.db.writer.locked(func() error { // the only error is that the store is closed
		if t.db.Failed() == nil {
			t.db.Schema.Advance()
		}
		next = t.nextSchema()
		return nil
	})
	return next
}

// nextSchema returns how long to wait before the next step of a schema change.
func (t *tender) nextSchema() time.Duration {
	if t.db.Failed() != nil {
		return idleEvery
	}
	return t.db.Schema.Next(idleEvery)
}

// trim deletes old entries from the log. Before that it saves positions and vector, which
// otherwise follow from the log.
func (t *tender) trim() {
	oldest, now := max(t.db.feed.trimmable(trimEvery), t.oldestWorthKeeping()), t.db.writer.commits.Load()
	if oldest == 0 && now < t.saved+trimEvery {
		return
	}
	err := t.db.writer.write(mode{}, func(w *work) error {
		if err := w.save(); err != nil {
			return err
		}
		return w.c.Exec(`DELETE FROM _fb_log WHERE n < ?`, int64(oldest))
	})
	if err != nil {
		t.db.cfg.Logger.Warn("cannot trim the change log", "err", err)
		return
	}
	if t.saved = now; oldest > 0 {
		t.db.feed.trimmed(oldest)
	}
}

// oldestWorthKeeping returns the number of the oldest entry with which the log is within its limits
// of bytes. It returns zero if all fit, or if the log has grown too little to measure it.
func (t *tender) oldestWorthKeeping() (oldest uint64) {
	if t.logRoom.Load() > 0 {
		return 0
	}
	err := t.db.file.Inside.With(context.Background(), func(c *dbfile.Conn) error {
		file, err := dbfile.Number(c, sqlFileSize)
		if err != nil {
			return err
		}
		disk := mount.SpaceOf(t.db.cfg.Path)
		least := min(t.minLog.Load(), disk.Size/(2*maxDiskShare))
		most := min(max((file+disk.Free)/maxDiskShare, least), t.maxLog.Load())
		limit := min(max(file/maxLogShare, t.minLog.Load()), most)
		t.logRoom.Store(limit / 4)
		if oldest, err = oldestThatFits(c, limit); err != nil {
			return err
		}
		if unread := t.db.feed.readByAll() + 1; unread < oldest {
			oldest, err = oldestThatFits(c, most)
			oldest = max(oldest, unread)
		}
		return err
	})
	if err != nil {
		t.db.cfg.Logger.Warn("cannot measure the size of the change log", "err", err)
	}
	return oldest
}

// oldestThatFits returns the number of the newest entry with which the log is over a size; zero if
// there is none. That entry stays too, so that the log is never empty.
func oldestThatFits(c *dbfile.Conn, size int64) (uint64, error) {
	r, err := c.Row(`SELECT n FROM (SELECT n, sum(length(data) + ?) OVER (ORDER BY n DESC) AS size FROM _fb_log) WHERE size > ? LIMIT 1`, int64(logOverhead), size)
	if r == nil {
		return 0, err
	}
	return uint64(r[0].Int), nil
}

// releaseMemory drops the entries that all feeds had read a while ago, and closes spare connections.
func (t *tender) releaseMemory() {
	if time.Since(t.readAt) < releaseEvery {
		return
	}
	now, f := t.db.feed.readByAll(), t.db.file
	t.db.feed.release(min(t.read, now))
	t.read, t.readAt = now, time.Now()
	if err := errors.Join(f.Users.Shrink(), f.Watches.Shrink(), f.Routing.Shrink(), f.Inside.Shrink()); err != nil {
		t.db.cfg.Logger.Warn("cannot close an idle database connection", "err", err)
	}
}

// retryCrashes regularly tries again to merge records that have ended the process.
func (t *tender) retryCrashes() {
	if t.db.withheld()[reasonIndex(store.ReasonCrash)] == 0 || t.db.cfg.Now().Sub(t.looked).Abs() < lookCrashed {
		return
	}
	t.looked = t.db.cfg.Now()
	for more, err := t.db.merger.retryCrashed(); more || err != nil; more, err = t.db.merger.retryCrashed() {
		if err != nil {
			t.db.cfg.Logger.Warn("cannot retry withheld records (received from peers, but not applied)", "err", err)
			return
		}
	}
}

// shortenLog makes a tiny write while the write-ahead log is too long. After a complete
// checkpoint, the log starts over with the next write.
func (t *tender) shortenLog() {
	if err := t.db.writer.write(mode{}, func(w *work) error { return w.c.Exec(sqlPutValue, valueTried, t.db.cfg.Now().UnixNano()) }); err != nil {
		t.db.cfg.Logger.Warn("the write-ahead log is too large, and the small write that would reset it failed", "err", err)
	}
	t.db.file.Log.Idle()
}
