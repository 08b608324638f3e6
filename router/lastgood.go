package router

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/google/renameio/v2"

	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/router/directory"
)

// LastGood is the name of the file with the copy of the directory, in the data directory.
const LastGood = "directory.last-good"

const (
	saveEvery        = 2 * time.Second // shortest time between two writes
	saveAtLeastEvery = time.Minute     // longest time between two writes: the file contains the age of the copy
	maxFileBytes     = 1 << 30
)

// readLastGood reads the last-good file. Regions whose part of the file is damaged are
// logged and left out.
func readLastGood(dir, fleetName string, now instant.Instant, log *slog.Logger) directory.File {
	path := filepath.Join(dir, LastGood)
	data, err := readBounded(path)
	if errors.Is(err, fs.ErrNotExist) {
		return directory.File{}
	}
	if err != nil {
		log.Error("last-good file not read: starting without it", "path", path, "err", err)
		return directory.File{}
	}
	f, refused, err := directory.ReadFile(data, fleetName, now)
	if err != nil {
		log.Error("last-good file refused: starting without it", "path", path, "err", err)
		return directory.File{}
	}
	for _, err := range refused {
		log.Error("region of the last-good file refused", "path", path, "err", err)
	}
	age := now.Since(directory.FromFile(f.Heard, now))
	if f.Heard == 0 || age > directory.MaxAge {
		log.Warn("last-good file is too old to be merged: it is served as stale and replaced at first contact", "path", path, "age", age)
	}
	log.Info("starting from last-good file", "path", path, "regions", len(f.Regions), "age", age)
	return f
}

func readBounded(path string) ([]byte, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if info.Size() > maxFileBytes {
		return nil, fmt.Errorf("%d bytes are over the limit of %d", info.Size(), maxFileBytes)
	}
	return os.ReadFile(path)
}

// directorySaver writes the last-good file.
type directorySaver struct {
	path      string
	directory *directoryCopy
	log       *slog.Logger
	metrics   *metrics
}

// run saves regularly until ctx ends, and then once more.
func (s *directorySaver) run(ctx context.Context) error {
	t := time.NewTicker(saveEvery)
	defer t.Stop()
	last := time.Now()
	for {
		select {
		case <-ctx.Done():
			s.save()
			return nil
		case <-t.C:
		}
		s.directory.trim()
		if s.directory.clearDirty() || time.Since(last) > saveAtLeastEvery {
			last = time.Now()
			s.save()
		}
	}
}

// save writes the file. After an error the next run tries again.
func (s *directorySaver) save() {
	data, ok := s.directory.encode()
	if !ok {
		return // no global node has answered yet: the file on disk is better
	}
	if err := renameio.WriteFile(s.path, data, 0o600); err != nil {
		s.metrics.saves.WithLabelValues("failed").Inc()
		s.log.Error("last-good file not written", "path", s.path, "err", err)
		s.directory.markDirty()
		return
	}
	s.metrics.saves.WithLabelValues("ok").Inc()
}

func (c *directoryCopy) clearDirty() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	was := c.dirty
	c.dirty = false
	return was
}

// encode returns the content of the last-good file. ok is false until a global node has
// answered this process.
func (c *directoryCopy) encode() (data []byte, ok bool) {
	c.mu.Lock()
	f := directory.File{Fleet: c.fleet, Written: c.now().UnixNano, Heard: c.answeredAt.UnixNano}
	ok = c.answeredHere
	c.mu.Unlock()
	if !ok {
		return nil, false
	}
	var sections []directory.Section
	for _, name := range c.names() {
		if h, ok := c.get(name); ok {
			h.with(func(r *directory.Region) {
				sections = append(sections, directory.Section{Region: name, Data: r.Section()})
			})
		}
	}
	return directory.AppendFile(nil, f, sections), true
}
