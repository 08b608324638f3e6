// Package statefile keeps the files in which a process remembers its state over a
// restart. A write replaces the whole file atomically, so a crash leaves the old content or
// the new one.
//
// A [Saver] asks for the content from time to time; a [Writer] is given it. Both write outside
// the goroutine that changes the state, so a hung disk delays nothing else. A write that fails
// is reported and does not end the process.
package statefile

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/google/renameio/v2"
)

// File is a file that only its owner may read.
type File struct {
	Path   string
	Report func(err error) // is called after each write, with nil if it succeeded; required
}

// Write replaces the content of the file, and reports whether that succeeded.
func (f File) Write(data []byte) bool {
	err := renameio.WriteFile(f.Path, data, 0o600)
	f.Report(err)
	return err == nil
}

// replace replaces the content of the file by what write writes, unless that fails.
func (f File) replace(write func(io.WriterAt) error) error {
	next, err := renameio.NewPendingFile(f.Path, renameio.WithPermissions(0o600), renameio.WithExistingPermissions())
	if err != nil {
		return err
	}
	defer func() { _ = next.Cleanup() }() // does nothing after the rename
	if err := write(next); err != nil {
		return err
	}
	return next.CloseAtomicallyReplace()
}

// Read returns the content of a file. It refuses one of more than limit bytes.
func Read(path string, limit int64) ([]byte, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if info.Size() > limit {
		return nil, fmt.Errorf("file of %d bytes is over the limit of %d", info.Size(), limit)
	}
	return os.ReadFile(path)
}

// ReadJSON decodes a file of at most limit bytes. It returns the zero value if the file is missing,
// and with an error.
func ReadJSON[T any](path string, limit int64) (T, error) {
	var zero, saved T
	data, err := Read(path, limit)
	if errors.Is(err, os.ErrNotExist) {
		return zero, nil
	}
	if err == nil {
		err = json.Unmarshal(data, &saved)
	}
	if err != nil {
		return zero, err
	}
	return saved, nil
}

// Pause returns the time between two saves, of which the last took cost. It is at least
// shortest, and so long that saving takes no more than a twentieth of the time.
func Pause(shortest, cost time.Duration) time.Duration { return max(shortest, 20*cost) }
