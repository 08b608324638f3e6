package router

import (
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
	"github.com/firebreak-dev/firebreak/router/directory"
)

// LastGood is the name of the file with the copy of the directory, in the data directory.
const LastGood = "directory.last-good"

const (
	saveEvery        = 2 * time.Second // shortest time between two writes
	saveAtLeastEvery = time.Minute     // the file contains the age of the copy; one of over 60 MB is written less often
	maxFileBytes     = 1 << 30
)

// readLastGood reads the last-good file. Regions whose part of the file is damaged are
// logged and left out.
func readLastGood(dir, fleetName string, now instant.Instant, log *slog.Logger) directory.File {
	path := filepath.Join(dir, LastGood)
	data, err := statefile.Read(path, maxFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return directory.File{}
	}
	if err != nil {
		log.Error("cannot read the last-good file (the saved global directory): starting without it", "path", path, "err", err)
		return directory.File{}
	}
	f, refused, err := directory.ReadFile(data, fleetName, now)
	if err != nil {
		log.Error("cannot use the last-good file (the saved global directory): starting without it", "path", path, "err", err)
		return directory.File{}
	}
	for _, err := range refused {
		log.Error("skipped a damaged region in the last-good file (the saved global directory)", "path", path, "err", err)
	}
	age := now.Since(directory.FromFile(f.Heard, now))
	if f.Heard == 0 || age > directory.MaxAge {
		log.Warn("last-good file (the saved global directory) is too old to update incrementally: serving it as stale until a global node replaces it", "path", path, "age", age)
	}
	log.Info("starting from the last-good file (the saved global directory)", "path", path, "regions", len(f.Regions), "age", age)
	return f
}

// lastGoodFile returns a file in the data directory whose writes are counted. failure is the
// message in the log if one fails.
func lastGoodFile(cfg Config, m *metrics, name, failure string) statefile.File {
	path := filepath.Join(cfg.Data, name)
	return statefile.File{Path: path, Report: func(err error) {
		if err != nil {
			m.saves.WithLabelValues("failed").Inc()
			cfg.Logger.Error(failure, "path", path, "err", err)
			return
		}
		m.saves.WithLabelValues("ok").Inc()
	}}
}

// newDirectorySaver returns the saver of the last-good file. It also trims the copy.
func newDirectorySaver(cfg Config, m *metrics, c *directoryCopy) *statefile.Saver {
	content := func(due bool) func(io.WriterAt) (int64, error) {
		c.trim()
		if !c.clearDirty() && !due {
			return nil
		}
		return c.fileWriter()
	}
	return &statefile.Saver{
		File:  lastGoodFile(cfg, m, LastGood, "cannot write the last-good file (the global directory, saved for the next start)"),
		Large: content, Every: saveEvery, MaxAge: saveAtLeastEvery,
	}
}

func (c *directoryCopy) clearDirty() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	was := c.dirty
	c.dirty = false
	return was
}

// fileWriter returns a function that writes the last-good file. It returns nil until a global
// node has answered this process: until then the file on disk is better.
func (c *directoryCopy) fileWriter() func(io.WriterAt) (int64, error) {
	c.mu.Lock()
	f := directory.File{Fleet: c.fleet, Written: c.now().UnixNano, Heard: c.answeredAt.UnixNano}
	answered := c.answeredHere
	c.mu.Unlock()
	if !answered {
		return nil
	}
	regions := *c.regions.Load()
	f.Settings = map[fleet.Region]directory.Settings{}
	for name, region := range regions {
		region.with(func(r *directory.Region) { f.Settings[name] = r.Settings() })
	}
	return func(w io.WriterAt) (int64, error) {
		return directory.WriteFile(w, f, slices.Sorted(maps.Keys(regions)), func(b []byte, name fleet.Region) []byte {
			regions[name].with(func(r *directory.Region) { b = r.AppendSection(b) })
			return b
		})
	}
}
