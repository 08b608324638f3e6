package subscription

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"uuid"

	bolt "go.etcd.io/bbolt"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/host/system/boot"
)

// journal is a file that keeps watches over restarts: their rows and recent changes. A
// change is written to it before a reader gets it.
//
// Writes are not synced to disk, so the journal survives the end of the process but may
// lose changes in a crash of the host. It is therefore discarded if the host did not stop
// orderly. Clients then learn that their watch is unknown, and start again.
type journal struct {
	path    string
	bootID  string // empty if it cannot be read
	db      *bolt.DB
	keep    uint64        // changes that are kept per watch
	damaged chan struct{} // closed when damage is found

	// Held during every call of the library. Its own locks can stay locked after it found a
	// damaged page, and another goroutine would wait for them forever.
	mu     sync.RWMutex
	broken atomic.Bool
}

// savedWatch is a watch as stored in the journal.
type savedWatch struct {
	id       uuid.UUID
	sql      string
	args     []record.Value
	progress progress
}

// definition is the query of a watch, stored as JSON.
type definition struct {
	SQL  string `json:"sql"`
	Args []byte `json:"args"` // values in canonical encoding
}

// progress has the last ids that a watch used.
type progress struct {
	last uint64 // last change id
	row  uint64 // last row id
	from uint64 // id of the oldest change that is kept
}

var (
	bucketMeta    = []byte("meta")
	bucketWatches = []byte("watches")
	bucketRows    = []byte("rows")
	bucketLog     = []byte("log")
	keyPosition   = []byte("position")
	keyMachine    = []byte("machine") // the host's boot id at the last write, or "clean" after an orderly stop
	keyDefinition = []byte("definition")
	keyProgress   = []byte("progress")
)

// openJournal opens the journal. It replaces the file by an empty one if it is damaged or
// may lack changes that clients have seen, and returns the reason for that. onLine reports
// whether the database still knows a position.
func openJournal(path string, keep uint64, onLine func(store.Position) bool) (*journal, []savedWatch, string, error) {
	j := newJournal(path, keep)
	var all []savedWatch
	anew := ""
	err := catchDamage(j.open)
	if err == nil {
		anew, err = j.check(onLine)
	}
	if err == nil && anew == "" {
		if all, err = j.list(); err == nil {
			err = j.setMachine(j.bootID)
		}
	}
	if err != nil {
		anew = "the watch journal is damaged: " + err.Error()
	}
	if anew == "" {
		return j, all, "", nil
	}
	if j.db != nil && !j.broken.Load() { // otherwise its locks may be held forever
		_ = catchDamage(j.db.Close)
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, nil, "", fmt.Errorf("watch journal: %w", err)
	}
	j = newJournal(path, keep)
	if err := j.open(); err != nil {
		return nil, nil, "", fmt.Errorf("watch journal: %w", err)
	}
	return j, nil, anew, j.setMachine(j.bootID)
}

func newJournal(path string, keep uint64) *journal {
	return &journal{path: path, bootID: boot.ID(), keep: keep, damaged: make(chan struct{})}
}

// catchDamage calls fn and turns the effects of a damaged file into an error: the library
// panics on invalid pages, and reading a truncated memory-mapped file faults.
func catchDamage(fn func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("%w: %v", errDamaged, r)
		}
	}()
	return fn()
}

// view and update call fn in a transaction. After damage was found, both return ErrLost.
func (j *journal) view(fn func(*bolt.Tx) error) error {
	j.mu.RLock()
	defer j.mu.RUnlock()
	return j.run(func() error { return j.db.View(fn) })
}

func (j *journal) update(fn func(*bolt.Tx) error) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.run(func() error { return j.db.Update(fn) })
}

func (j *journal) run(fn func() error) error {
	if j.broken.Load() {
		return ErrLost
	}
	err := catchDamage(fn)
	if !errors.Is(err, errDamaged) {
		return err
	}
	if !j.broken.Swap(true) {
		err = errors.Join(err, os.Remove(j.path))
		close(j.damaged)
	}
	return fmt.Errorf("%w: %w", ErrLost, err)
}

// open opens the database file. The list of free pages is stored in the file. Otherwise the
// library would search for them in its own goroutine, and a panic there, caused by a
// damaged page, would end the process.
func (j *journal) open() (err error) {
	j.db, err = bolt.Open(j.path, 0o600, &bolt.Options{
		NoSync: true, NoGrowSync: true, FreelistType: bolt.FreelistMapType, Timeout: time.Second,
	})
	if err != nil {
		return err
	}
	info, err := os.Stat(j.path)
	if err != nil {
		return err
	}
	return j.db.Update(func(tx *bolt.Tx) error {
		if info.Size() < tx.Size() { // otherwise the first watch that needs a lost page would fail
			return fmt.Errorf("the file has %d of its %d bytes", info.Size(), tx.Size())
		}
		_, err := tx.CreateBucketIfNotExists(bucketMeta)
		if err == nil {
			_, err = tx.CreateBucketIfNotExists(bucketWatches)
		}
		return err
	})
}

// isSameBoot reports whether the stored boot id is certainly the present one. A stored id may be
// followed by @ and a time.
func isSameBoot(present, stored string) bool {
	id, _, _ := strings.Cut(stored, "@")
	return id != "" && id == present
}

// check returns why the journal cannot be continued, or "".
func (j *journal) check(onLine func(store.Position) bool) (anew string, err error) {
	err = j.view(func(tx *bolt.Tx) error {
		meta := tx.Bucket(bucketMeta)
		at, machine := meta.Get(keyPosition), string(meta.Get(keyMachine))
		switch {
		case at == nil:
			return nil // it is empty
		case machine != "clean" && !isSameBoot(j.bootID, machine):
			anew = "the host restarted without a clean shutdown of this node"
		default:
			var p store.Position
			if err := json.Unmarshal(at, &p); err != nil {
				return err
			}
			if !onLine(p) {
				anew = "the watch journal does not match the database's history"
			}
		}
		return nil
	})
	return anew, err
}

func (j *journal) setMachine(machine string) error {
	return j.update(func(tx *bolt.Tx) error { return tx.Bucket(bucketMeta).Put(keyMachine, []byte(machine)) })
}

// close closes the journal orderly. Only then can it be continued after a restart of the
// host.
func (j *journal) close() error {
	err := j.setMachine("clean")
	if j.broken.Load() {
		return nil // its content is useless, and its locks may be held forever
	}
	return errors.Join(err, j.db.Sync(), j.db.Close())
}

// list returns all watches.
func (j *journal) list() (all []savedWatch, err error) {
	err = j.view(func(tx *bolt.Tx) error {
		return tx.Bucket(bucketWatches).ForEachBucket(func(k []byte) error {
			var id uuid.UUID
			if len(k) != len(id) {
				return errDamaged
			}
			copy(id[:], k)
			b := tx.Bucket(bucketWatches).Bucket(k)
			var d definition
			if err := json.Unmarshal(b.Get(keyDefinition), &d); err != nil {
				return err
			}
			args, err := readArgs(d.Args)
			if b.Bucket(bucketRows) == nil || b.Bucket(bucketLog) == nil {
				err = errDamaged
			}
			all = append(all, savedWatch{id, d.SQL, args, readProgress(b.Get(keyProgress))})
			return err
		})
	})
	return all, err
}

func readProgress(b []byte) progress {
	if len(b) != 24 {
		return progress{from: 1}
	}
	return progress{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:]), binary.BigEndian.Uint64(b[16:])}
}

func (p progress) append(b []byte) []byte {
	b = binary.BigEndian.AppendUint64(b, p.last)
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, p.row), p.from)
}

// define stores the query of a new watch.
func (j *journal) define(id uuid.UUID, d definition) error {
	text, err := json.Marshal(d)
	if err != nil {
		return err
	}
	return j.update(func(tx *bolt.Tx) error {
		b, err := tx.Bucket(bucketWatches).CreateBucketIfNotExists(id[:])
		if err != nil {
			return err
		}
		for _, name := range [][]byte{bucketRows, bucketLog} {
			if _, err := b.CreateBucketIfNotExists(name); err != nil {
				return err
			}
		}
		return b.Put(keyDefinition, text)
	})
}

// step is the outcome of checking a watch's result once.
type step struct {
	changes  []Change
	identity []string // identity of each change's row
	progress progress // after the changes
	position store.Position
	initial  map[string]*Row // the rows of a new watch, which are not changes
	origins  *origins        // after the changes; not stored
	bytes    int             // growth of the watch's rows and origins in bytes
	rows     int             // growth in number, without initial
}

// write stores a step and deletes changes that are no longer kept. It returns the new
// progress.
func (j *journal) write(id uuid.UUID, s step) (progress, error) {
	p := s.progress
	if p.from == 0 {
		p.from = 1
	}
	err := j.update(func(tx *bolt.Tx) error {
		b := tx.Bucket(bucketWatches).Bucket(id[:])
		if b == nil {
			return fmt.Errorf("watch %v is not in the journal", id)
		}
		rows, log := b.Bucket(bucketRows), b.Bucket(bucketLog)
		if err := writeRows(rows, s); err != nil {
			return err
		}
		for _, c := range s.changes {
			if err := log.Put(binary.BigEndian.AppendUint64(nil, c.ID), appendChange(nil, c)); err != nil {
				return err
			}
		}
		// Readers need time for a step with more changes than are kept. So its changes stay, and
		// later steps delete them bit by bit.
		n := uint64(len(s.changes))
		for end := min(p.last+1-n, p.from+2*n); p.from < end && p.last >= p.from+j.keep; p.from++ {
			if err := log.Delete(binary.BigEndian.AppendUint64(nil, p.from)); err != nil {
				return err
			}
		}
		at, err := json.Marshal(s.position)
		if err != nil {
			return err
		}
		meta := tx.Bucket(bucketMeta)
		return errors.Join(b.Put(keyProgress, p.append(nil)), meta.Put(keyPosition, at), meta.Put(keyMachine, []byte(j.bootID)))
	})
	if err != nil {
		return p, fmt.Errorf("watch journal: %w", err)
	}
	return p, nil
}

// writeRows stores the rows of a step in the order of their keys. In any other order, the time
// that bbolt needs grows with the square of their number.
func writeRows(rows *bolt.Bucket, s step) (err error) {
	all := make(map[string]*Row, len(s.initial)+len(s.changes)) // nil for a deleted row
	maps.Copy(all, s.initial)
	for i, c := range s.changes {
		if all[s.identity[i]] = &s.changes[i].Row; c.Kind == Delete {
			all[s.identity[i]] = nil
		}
	}
	for _, identity := range slices.Sorted(maps.Keys(all)) {
		if r := all[identity]; r == nil {
			err = rows.Delete([]byte(identity))
		} else {
			err = rows.Put([]byte(identity), appendRow(nil, *r))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// rows returns the stored rows of a watch.
func (j *journal) rows(id uuid.UUID) (map[string]*Row, error) {
	out := map[string]*Row{}
	var next []byte
	for more := true; more; {
		more = false
		err := j.view(func(tx *bolt.Tx) error {
			b := tx.Bucket(bucketWatches).Bucket(id[:])
			if b == nil {
				return ErrUnknown
			}
			c := b.Bucket(bucketRows).Cursor()
			n := 0
			for k, v := c.Seek(next); k != nil; k, v = c.Next() {
				if n++; n > maxRead {
					next, more = bytes.Clone(k), true // other transactions run in between, but none changes these rows
					return nil
				}
				r, err := readRow(v)
				if err != nil {
					return err
				}
				out[string(k)] = &r
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

// read returns up to limit changes that follow the change after.
func (j *journal) read(id uuid.UUID, after uint64, limit int) ([]Change, error) {
	var out []Change
	err := j.view(func(tx *bolt.Tx) error {
		b := tx.Bucket(bucketWatches).Bucket(id[:])
		if b == nil {
			return ErrUnknown
		}
		c := b.Bucket(bucketLog).Cursor()
		for k, v := c.Seek(binary.BigEndian.AppendUint64(nil, after+1)); k != nil && len(out) < limit; k, v = c.Next() {
			change, err := readChange(binary.BigEndian.Uint64(k), v)
			if err != nil {
				return err
			}
			out = append(out, change)
		}
		return nil
	})
	return out, err
}

// drop deletes a watch.
func (j *journal) drop(id uuid.UUID) error {
	err := j.update(func(tx *bolt.Tx) error { return tx.Bucket(bucketWatches).DeleteBucket(id[:]) })
	if err != nil {
		return fmt.Errorf("watch journal: %w", err)
	}
	return nil
}
