package storage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// directory stores files in a directory of this host.
type directory string

// Unfinished is the suffix of files that are being written. List leaves them out.
const Unfinished = ".tmp"

func (d directory) Path(name string) string {
	return filepath.Join(string(d), filepath.FromSlash(name))
}

// listAttempts limits how often List starts again.
const listAttempts = 5

// List starts again if a file disappears meanwhile, because it may have missed the file that replaces it.
func (d directory) List(ctx context.Context, folder string) ([]File, error) {
	for attempt := 1; ; attempt++ {
		files, changed, err := d.walk(ctx, folder)
		if !changed || err != nil || attempt == listAttempts {
			return files, err
		}
	}
}

func (d directory) walk(ctx context.Context, folder string) (out []File, changed bool, err error) {
	err = filepath.WalkDir(d.Path(folder), func(path string, e fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil // removed in the meantime
		}
		if err != nil || e.IsDir() || strings.HasSuffix(path, Unfinished) {
			return errors.Join(err, ctx.Err())
		}
		fi, err := e.Info()
		if errors.Is(err, fs.ErrNotExist) {
			changed = true
			return nil
		} else if err != nil {
			return err
		}
		name, err := filepath.Rel(string(d), path)
		out = append(out, File{filepath.ToSlash(name), fi.Size()})
		return err
	})
	if err != nil {
		return nil, false, fmt.Errorf("list %s: %w", d.Path(folder), err)
	}
	return out, changed, nil
}

func (d directory) Folders(_ context.Context, folder string) (out []string, err error) {
	entries, err := os.ReadDir(d.Path(folder))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, e := range entries {
		if e.IsDir() {
			out = append(out, e.Name())
		}
	}
	return out, nil
}

func (d directory) Read(_ context.Context, name string, offset int64) (io.ReadCloser, error) {
	f, err := os.Open(d.Path(name))
	if err != nil {
		return nil, err
	}
	if _, err := f.Seek(offset, io.SeekStart); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func (d directory) Write(_ context.Context, name string, from io.ReaderAt, size int64) error {
	path := d.Path(name)
	err := os.MkdirAll(filepath.Dir(path), 0o700)
	if errors.Is(err, syscall.EROFS) {
		return fmt.Errorf("%w: create the directory, owned by the node's user. Then add ReadWritePaths=%s to the node's systemd unit with 'systemctl edit', and restart the node", err, d)
	} else if err != nil {
		return err
	}
	if !linkTemporary(from, path) {
		if err := copyFile(io.NewSectionReader(from, 0, size), path); err != nil {
			return err
		}
	}
	parent, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	return errors.Join(parent.Sync(), parent.Close())
}

// linkTemporary gives a temporary file its final name, if both are on one file system that has links.
// That needs no space for a copy.
func linkTemporary(from io.ReaderAt, path string) bool {
	f, ok := from.(*os.File)
	return ok && strings.HasSuffix(f.Name(), Unfinished) && f.Sync() == nil && os.Link(f.Name(), path) == nil
}

func copyFile(from io.Reader, path string) error {
	f, err := os.OpenFile(path+Unfinished, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, from)
	// Without Sync, a power failure can leave an empty file under the final name.
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return nil
}

func (d directory) Remove(_ context.Context, names ...string) error {
	for _, name := range names {
		if err := os.Remove(d.Path(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

func (d directory) RemoveAll(_ context.Context, folder string) error {
	return os.RemoveAll(d.Path(folder))
}
