package catalog

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/firebreak-dev/firebreak/router/catalog/trial"
)

// journalFile is in Config.Dir. It says which rows are on trial, and which have killed the proxy.
const journalFile = "catalog.trials"

// journal writes that file. A row may kill the process at once, so the writes are not left to another
// goroutine. They do not wait for the disk.
type journal struct {
	trials  *trial.Trials
	logger  *slog.Logger
	path    string // empty if there is no file
	failing bool
}

// load withholds the rows that killed the last run. Call it after the last-good file is loaded.
func (j *journal) load(data []byte) error {
	if withheld := j.trials.Load(data, time.Now()); withheld > 0 {
		j.logger.Warn("starting without the rows that were on trial when this proxy died: see 'firebreak canary list'", "rows", withheld)
	}
	return nil
}

// open chooses the file for this run. Its first write replaces the content.
func (j *journal) open(dir string) {
	if dir == "" || !j.trials.Checks() {
		return
	}
	j.trials.RewriteJournal()
	j.path = filepath.Join(dir, journalFile)
	j.note(os.MkdirAll(dir, 0o700))
}

// write must be called before Lookup shows a change.
func (j *journal) write() {
	if j.path == "" {
		j.trials.RewriteJournal() // so it keeps no records
		return
	}
	switch data, replace := j.trials.TakeJournal(); {
	case replace:
		j.note(j.replace(data))
	case len(data) > 0:
		j.note(j.append(data))
	}
}

// replace keeps the old content if it fails, or if the process dies meanwhile.
func (j *journal) replace(data []byte) error {
	next := j.path + ".new"
	if err := os.WriteFile(next, data, 0o600); err != nil {
		return err
	}
	return os.Rename(next, j.path)
}

func (j *journal) append(data []byte) error {
	f, err := os.OpenFile(j.path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	return errors.Join(err, f.Close())
}

func (j *journal) note(err error) {
	if err != nil {
		j.trials.RewriteJournal()
	}
	if err != nil && !j.failing {
		j.logger.Error("cannot note which rows are on trial, so a row that kills this proxy will do so again", "err", err)
	}
	j.failing = err != nil
}

// sync must be called before the last-good file is written, which may have rows on trial. Safe for concurrent use.
func (j *journal) sync() {
	if f, err := os.Open(j.path); err == nil {
		_ = errors.Join(f.Sync(), f.Close()) // the write of the last-good file reports a broken disk
	}
}
