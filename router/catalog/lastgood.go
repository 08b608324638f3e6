package catalog

import (
	"bytes"
	"errors"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
)

// LastGood is the name of the last-good file in Config.Dir.
const LastGood = "catalog.last-good"

// marksFile is in Config.Dir. It says how far the catalog has followed each worker.
const marksFile = "catalog.marks"

const (
	saveEvery    = 2 * time.Second // shortest time between two writes; longer for a large catalog
	idleSaveRate = 100 << 10       // bytes a second that are written while only the time in the file changes
	maxFileBytes = 2 << 30
)

// load reads the files in Config.Dir, and shows their machines.
func (c *Client) load() {
	if c.cfg.Dir == "" {
		return
	}
	c.loadMarks()
	c.loadLastGood()
	c.openJournal()
	c.install()
}

// loadLastGood reads the last-good file. If the file cannot be used, it logs the reason and leaves
// the file until the next save replaces it.
func (c *Client) loadLastGood() {
	path := filepath.Join(c.cfg.Dir, LastGood)
	data, err := statefile.Read(path, maxFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	if err == nil {
		var current time.Time
		if current, err = c.core.Load(data, c.cfg.Fleet, time.Now()); err == nil {
			c.setStale(current)
			c.cfg.Logger.Info("starting from the last-good file (saved routes)", "path", path, "age", time.Since(current), "apps", len(c.core.Apps()))
			return
		}
	}
	c.cfg.Logger.Error("cannot use the last-good file (saved routes): starting without it", "path", path, "err", err)
}

func (c *Client) loadMarks() {
	path := filepath.Join(c.cfg.Dir, marksFile)
	data, err := statefile.Read(path, maxFileBytes)
	if err == nil {
		err = c.core.LoadMarks(data)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		c.cfg.Logger.Warn("cannot read which machines have ended or moved: starting without that", "path", path, "err", err)
	}
}

// content is what a catalog saves. A nil field is not written.
type content struct{ machines, routes, marks []byte }

func (c content) size() int { return len(c.machines) + len(c.routes) + len(c.marks) }

// saver decides when the files are written. Only drive uses it.
type saver struct {
	timer      *time.Timer
	saved      Cursor    // the changes that the last save has
	freshUntil time.Time // without a further change, no save is needed before
}

// save writes the files if they are due. The time until the next save grows with its cost and size.
func (s *saver) save(c *Client) {
	begun := time.Now()
	if c.changes.last() == s.saved && begun.Before(s.freshUntil) {
		s.timer.Reset(saveEvery)
		return
	}
	data := c.encode()
	size := time.Duration(data.size())
	s.saved = c.changes.last()
	s.freshUntil = time.Now().Add(size * time.Second / idleSaveRate)
	s.timer.Reset(max(statefile.Pause(saveEvery, time.Since(begun)), size*time.Second/statefile.LargeRate))
	c.save(data)
}

func (c *Client) save(data content) {
	c.marksFile.Offer(data.marks)
	c.routesFile.Offer(data.routes)
	c.file.Offer(data.machines)
}

func (c *Client) encode() content {
	if c.cfg.Dir == "" || !c.answered {
		return content{} // there is no directory, or the file on disk is better than what is known
	}
	c.writeJournal()
	current := c.staleSince
	if current.IsZero() {
		current = time.Now()
	}
	return content{
		machines: c.core.Append(nil, c.cfg.Fleet, current), routes: c.core.EncodeRoutes(c.cfg.Fleet),
		marks: c.core.EncodeMarks(),
	}
}

// stateFile returns a file in Config.Dir.
func (c *Client) stateFile(name string) statefile.File {
	path := filepath.Join(c.cfg.Dir, name)
	return statefile.File{Path: path, Report: func(err error) {
		if err != nil {
			c.metrics.saves.WithLabelValues("failed").Inc()
			c.cfg.Logger.Error("cannot write the last-good file (routes saved for the next start)", "path", path, "err", err)
			return
		}
		c.metrics.saves.WithLabelValues("ok").Inc()
	}}
}

// writeChanges returns f.Write, which skips the content that it has last written without an error.
func writeChanges(f statefile.File) func([]byte) bool {
	var written []byte
	return func(data []byte) bool {
		if !bytes.Equal(data, written) && !f.Write(data) {
			return false
		}
		written = data
		return true
	}
}
