package catalog

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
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

// files reads and writes the files in Config.Dir. Only New and the driver use it.
type files struct {
	dir     string // empty for none
	logger  *slog.Logger
	metrics *metrics

	lastGood, routes, marks *statefile.Writer
}

// newFiles returns files that call beforeLastGood before each write of that file, in another goroutine.
func newFiles(cfg Config, m *metrics, beforeLastGood func()) *files {
	f := &files{dir: cfg.Dir, logger: cfg.Logger, metrics: m}
	f.lastGood = &statefile.Writer{Write: func(data []byte) bool {
		beforeLastGood()
		return f.write(LastGood, data)
	}}
	f.routes = f.changeWriter(core.RoutesFile)
	f.marks = f.changeWriter(marksFile)
	return f
}

// read passes a file to load, if it exists. If the file cannot be used, read logs the problem and leaves
// the file until the next save replaces it.
func (f *files) read(name string, load func([]byte) error, level slog.Level, problem string) {
	if f.dir == "" {
		return
	}
	path := filepath.Join(f.dir, name)
	data, err := statefile.Read(path, maxFileBytes)
	if err == nil {
		err = load(data)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		f.logger.Log(context.Background(), level, problem, "path", path, "err", err)
	}
}

func (f *files) write(name string, data []byte) bool {
	path := filepath.Join(f.dir, name)
	return statefile.File{Path: path, Report: func(err error) {
		if err != nil {
			f.metrics.saves.WithLabelValues("failed").Inc()
			f.logger.Error("cannot write the last-good file (routes saved for the next start)", "path", path, "err", err)
			return
		}
		f.metrics.saves.WithLabelValues("ok").Inc()
	}}.Write(data)
}

// changeWriter returns a writer of a file that skips the content which it has last written without an error.
func (f *files) changeWriter(name string) *statefile.Writer {
	var written []byte
	return &statefile.Writer{Write: func(data []byte) bool {
		if !bytes.Equal(data, written) && !f.write(name, data) {
			return false
		}
		written = data
		return true
	}}
}

func (f *files) save(data content) {
	f.marks.Offer(data.marks)
	f.routes.Offer(data.routes)
	f.lastGood.Offer(data.machines)
}

// wait returns once every save has ended.
func (f *files) wait() {
	<-f.lastGood.Idle()
	<-f.routes.Idle()
	<-f.marks.Idle()
}

// load reads the files in Config.Dir, and shows their machines.
func (c *Client) load() {
	if c.cfg.Dir == "" {
		return
	}
	c.files.read(marksFile, c.core.LoadMarks, slog.LevelWarn, "cannot read which machines have ended or moved: starting without that")
	c.files.read(LastGood, c.loadLastGood, slog.LevelError, "cannot use the last-good file (saved routes): starting without it")
	c.files.read(journalFile, c.journal.load, slog.LevelError, "cannot read which rows have killed this proxy: trying them again")
	c.install()
}

func (c *Client) loadLastGood(data []byte) error {
	current, err := c.core.Load(data, c.cfg.Fleet, time.Now())
	if err != nil {
		return err
	}
	c.setStale(current)
	path := filepath.Join(c.cfg.Dir, LastGood)
	c.cfg.Logger.Info("starting from the last-good file (saved routes)", "path", path, "age", time.Since(current), "apps", len(c.core.Apps()))
	return nil
}

// content is what a catalog saves. A nil field is not written.
type content struct{ machines, routes, marks []byte }

func (c content) size() int { return len(c.machines) + len(c.routes) + len(c.marks) }

// saver decides when the files are written. Only the driver uses it.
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
	c.files.save(data)
}

func (c *Client) encode() content {
	if c.cfg.Dir == "" || !c.answered {
		return content{} // there is no directory, or the file on disk is better than what is known
	}
	c.journal.write()
	current := c.staleSince
	if current.IsZero() {
		current = time.Now()
	}
	return content{
		machines: c.core.Append(nil, c.cfg.Fleet, current), routes: c.core.Routes.Encode(c.cfg.Fleet),
		marks: c.core.EncodeMarks(),
	}
}
