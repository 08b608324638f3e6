package catalog

import (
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
	file    *os.File // nil if there is none
	failing bool
}

// load withholds the rows that killed the last run. Call it after the last-good file is loaded.
func (j *journal) load(data []byte) error {
	if withheld := j.trials.Load(data, time.Now()); withheld > 0 {
		j.logger.Warn("starting without the rows that were on trial when this proxy died: see 'firebreak canary list'", "rows", withheld)
	}
	return nil
}

// open opens the file for this run. Its first write replaces the content.
func (j *journal) open(dir string) {
	if dir == "" || !j.trials.Checks() {
		return
	}
	j.trials.RewriteJournal()
	err := os.MkdirAll(dir, 0o700)
	if err == nil {
		j.file, err = os.OpenFile(filepath.Join(dir, journalFile), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	}
	j.note(err)
}

// write must be called before Lookup shows a change.
func (j *journal) write() {
	if j.file == nil {
		j.trials.RewriteJournal() // so it keeps no records
		return
	}
	data, replace := j.trials.TakeJournal()
	if len(data) == 0 {
		return
	}
	var err error
	if replace {
		err = j.file.Truncate(0)
	}
	if err == nil {
		_, err = j.file.Write(data)
	}
	j.note(err)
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
	if j.file != nil {
		_ = j.file.Sync() // the write of the last-good file reports a broken disk
	}
}

func (j *journal) close() { _ = j.file.Close() } // it may be nil
