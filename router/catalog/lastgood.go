package catalog

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/google/renameio/v2"
)

// LastGood is the name of the last-good file in Config.Dir.
const LastGood = "catalog.last-good"

const (
	saveEvery    = 2 * time.Second // shortest time between two writes; longer for a large catalog
	maxFileBytes = 2 << 30
)

// load reads the last-good file. If the file cannot be used, it logs the reason and leaves
// the file until the next save replaces it.
func (c *Client) load() {
	if c.cfg.Dir == "" {
		return
	}
	path := filepath.Join(c.cfg.Dir, LastGood)
	data, err := readBounded(path)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	if err == nil {
		var current time.Time
		if current, err = c.core.Load(data, c.cfg.Fleet, time.Now()); err == nil {
			c.setStale(current)
			c.install()
			c.cfg.Logger.Info("starting from last-good file", "path", path, "age", time.Since(current), "apps", c.table.len())
			return
		}
	}
	c.cfg.Logger.Error("last-good file not used: starting without it", "path", path, "err", err)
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

// encode returns the content of the file, or nil if none should be written.
func (c *Client) encode() []byte {
	if c.cfg.Dir == "" || !c.answered {
		return nil // there is no directory, or the file on disk is better than what is known
	}
	current := c.staleSince
	if current.IsZero() {
		current = time.Now()
	}
	return c.core.Append(nil, c.cfg.Fleet, current)
}

// offerFile passes content to the writer, in place of content that the writer has not taken
// yet. It ignores nil.
func offerFile(files chan []byte, data []byte) {
	if data == nil {
		return
	}
	select {
	case <-files:
	default:
	}
	files <- data // does not block: size 1, and this is the only sender
}

// write writes what offerFile passes on. It has a goroutine of its own, so a hung disk delays
// nothing else.
func (c *Client) write(files <-chan []byte) error {
	path := filepath.Join(c.cfg.Dir, LastGood)
	for data := range files {
		if err := renameio.WriteFile(path, data, 0o600); err != nil {
			c.metrics.saves.WithLabelValues("failed").Inc()
			c.cfg.Logger.Error("last-good file not written", "path", path, "err", err)
			continue
		}
		c.metrics.saves.WithLabelValues("ok").Inc()
	}
	return nil
}
