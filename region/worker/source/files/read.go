package files

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/firebreak-dev/firebreak/internal/host/file/textfile"
	"github.com/firebreak-dev/firebreak/region/worker"
)

// maxSize limits a service file, in bytes.
const maxSize = 64 << 10

// readFile returns the machine of a service file. With an error it returns the id, if that
// could be read.
func readFile(path string) (worker.Machine, error) {
	text, info, err := readText(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return worker.Machine{}, fmt.Errorf("%s is a link to a missing file: restore the file, or remove the link", path)
	case errors.Is(err, fs.ErrPermission):
		return worker.Machine{}, fmt.Errorf("%s: permission denied: let the worker daemon read it, with chmod a+r", path)
	case err != nil:
		return worker.Machine{}, fmt.Errorf("%s: %w", path, err)
	}
	m, err := parse(path, text)
	if err == nil && m.Check.Command != "" {
		err = mayRunCommand(path, info)
	}
	return m, err
}

func readText(path string) ([]byte, fs.FileInfo, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK|syscall.O_NOCTTY, 0) // a named pipe would block
	if err != nil {
		return nil, nil, errors.Unwrap(err)
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, nil, errors.New("not a regular file: replace it with one, or remove it")
	}
	data, err := io.ReadAll(io.LimitReader(f, maxSize+1))
	if err != nil {
		return nil, nil, err
	}
	if len(data) > maxSize {
		return nil, nil, fmt.Errorf("over the limit of %d KiB: a service file describes one machine", maxSize>>10)
	}
	text, err := textfile.Text(data)
	return []byte(text), info, err
}

// mayRunCommand returns an error if a user other than root, the owner of the directory and the
// user of this process could have written the file.
func mayRunCommand(path string, info fs.FileInfo) error {
	if info.Mode().Perm()&0o022 != 0 {
		return fmt.Errorf("%s has a command, and is writable by users other than its owner: run chmod go-w on it", path)
	}
	if uid := owner(info); uid == 0 || uid == os.Geteuid() {
		return nil
	}
	if dir, err := os.Stat(filepath.Dir(path)); err == nil && owner(dir) == owner(info) {
		return nil
	}
	return fmt.Errorf("%s has a command, and belongs neither to root nor to the owner of its directory: "+
		"run chown root on it", path)
}

func owner(info fs.FileInfo) int { return int(info.Sys().(*syscall.Stat_t).Uid) }
