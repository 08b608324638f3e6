package sqlite

import (
	"cmp"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/hlc"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
)

// testSchema is what the tests of this package store.
const testSchema = `
-- firebreak: owned by worker
CREATE TABLE machines (
	worker TEXT NOT NULL, id TEXT NOT NULL,
	app TEXT NOT NULL DEFAULT '' CHECK (app <> 'bad'),
	at TIMESTAMP, up BOOLEAN,
	PRIMARY KEY (worker, id)
);
CREATE TABLE notes (id TEXT NOT NULL PRIMARY KEY, body TEXT, n INTEGER NOT NULL DEFAULT 7); -- shared
-- firebreak: ranked by epoch
CREATE TABLE grants (id TEXT NOT NULL PRIMARY KEY, epoch INTEGER NOT NULL, owner BLOB);
-- firebreak: local
CREATE TABLE scratch (id INTEGER PRIMARY KEY, v);
`

// TestSchema is testSchema for the tests outside of the package.
const TestSchema = testSchema

// Patient returns limits under which a busy machine is no costly statement, unless a
// test sets its own.
func Patient(l Limits) Limits {
	l.Time, l.Exec = cmp.Or(l.Time, time.Minute), cmp.Or(l.Exec, time.Minute)
	return l
}

// AlarmAt lowers the size of the log from which on its readers are named. Call
// it before the store is used.
func (db *DB) AlarmAt(bytes int64) { db.file.Log.Alarm = bytes }

// LastTimestamp returns the highest timestamp that the clock of shared tables has given or seen.
func (db *DB) LastTimestamp() hlc.Timestamp {
	db.writer.lock.Lock()
	defer db.writer.lock.Unlock()
	return db.writer.st.clock.Last()
}

// LogPages returns how many pages the log of a database has, and how many of them are
// in the file.
func LogPages(path string) (all, moved int) {
	all, moved, _ = dbfile.LogPages(path)
	return all, moved
}
