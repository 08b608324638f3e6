package directorycopy

import (
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
	"github.com/firebreak-dev/firebreak/router/directory"
)

const (
	saveEvery        = 2 * time.Second // shortest time between two writes
	saveAtLeastEvery = time.Minute     // the file contains the age of the copy; one of over 60 MB is written less often
	maxFileBytes     = 1 << 30
)

// readLastGood reads the last-good file. Regions whose part of the file is damaged are
// logged and left out.
func readLastGood(path, fleetName string, now instant.Instant, log *slog.Logger) directory.File {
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

// OpenFile reads the last-good file into the copy, and returns the file's saver, which also trims
// the copy. Call it before any other method.
func (c *Copy) OpenFile(file statefile.File, log *slog.Logger) *statefile.Saver {
	c.load(readLastGood(file.Path, c.cfg.Fleet, c.cfg.Now(), log))
	content := func(due bool) func(io.WriterAt) (int64, error) {
		c.each(func(r *directory.Region) { r.Trim(c.cfg.Now()) })
		if !c.dirty.Swap(false) && !due {
			return nil
		}
		return c.fileWriter()
	}
	return &statefile.Saver{File: file, Large: content, Every: saveEvery, MaxAge: saveAtLeastEvery}
}

// fileWriter returns a function that writes the last-good file. It returns nil until a global
// node has answered this process: until then the file on disk is better.
func (c *Copy) fileWriter() func(io.WriterAt) (int64, error) {
	c.mu.Lock()
	f := directory.File{Fleet: c.cfg.Fleet, Written: c.cfg.Now().UnixNano, Heard: c.answeredAt.UnixNano}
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
