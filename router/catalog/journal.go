package catalog

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
)

// journalFile is in Config.Dir. It says which rows are on trial, and which have killed the proxy.
const journalFile = "catalog.trials"

// journal writes that file. A row may kill the process at once, so the writes are not left to another
// goroutine. They do not wait for the disk.
type journal struct {
	file    *os.File // nil if there is none
	failing bool
}

// openJournal withholds the rows that killed the last run. Call it after the last-good file is loaded.
func (c *Client) openJournal() {
	path := filepath.Join(c.cfg.Dir, journalFile)
	data, err := statefile.Read(path, maxFileBytes)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		c.cfg.Logger.Error("cannot read which rows have killed this proxy: trying them again", "path", path, "err", err)
	}
	if withheld := c.core.Trials.Load(data, time.Now()); withheld > 0 {
		c.cfg.Logger.Warn("starting without the rows that were on trial when this proxy died: see 'firebreak canary list'", "rows", withheld)
	}
}

// beginJournal opens the file for this run.
func (c *Client) beginJournal() {
	if c.cfg.Dir == "" || !c.core.Trials.Checks() {
		return
	}
	err := os.MkdirAll(c.cfg.Dir, 0o700)
	if err == nil {
		c.journal.file, err = os.OpenFile(filepath.Join(c.cfg.Dir, journalFile), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	}
	c.noteJournal(err)
}

// writeJournal must be called before Lookup shows a change.
func (c *Client) writeJournal() {
	f := c.journal.file
	if f == nil {
		c.core.Trials.RewriteJournal() // so it keeps no records
		return
	}
	data, replace := c.core.Trials.TakeJournal()
	if len(data) == 0 {
		return
	}
	var err error
	if replace {
		err = f.Truncate(0)
	}
	if err == nil {
		_, err = f.Write(data)
	}
	c.noteJournal(err)
}

func (c *Client) noteJournal(err error) {
	if err != nil {
		c.core.Trials.RewriteJournal()
	}
	if err != nil && !c.journal.failing {
		c.cfg.Logger.Error("cannot note which rows are on trial, so a row that kills this proxy will do so again", "err", err)
	}
	c.journal.failing = err != nil
}

// sync must be called before the last-good file is written, which may have rows on trial. Safe for concurrent use.
func (j *journal) sync() {
	if j.file != nil {
		_ = j.file.Sync() // the write of the last-good file reports a broken disk
	}
}
