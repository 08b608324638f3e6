package template

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/google/renameio/v2"
)

// file installs the texts of one template.
//
// From the start of a change until the proxy has taken it, a hidden backup beside the file
// has the text from before; it is empty if there was no file. So a backup that exists says
// that the proxy may not have the file's text, also after a crash.
type file struct {
	Spec
	turn    chan struct{} // held during a change; shared by files with one check command, which may read them all
	printed []byte        // the last text for Stdout
	stamp   string        // stampOf the file after the last install
}

// install makes text the content of the file, and has the proxy take it. It reports whether
// there was anything to do.
func (f *file) install(ctx context.Context, text []byte, stdout io.Writer) (written bool, err error) {
	if f.To == Stdout {
		if f.printed != nil && bytes.Equal(f.printed, text) {
			return false, nil
		}
		f.printed = append([]byte{}, text...)
		_, err := stdout.Write(text)
		return true, err
	}
	defer func() { f.stamp = stampOf(f.To) }()
	c, err := f.open()
	if err != nil || c.existed && !c.unfinished && bytes.Equal(c.old, text) {
		return false, err
	}
	select {
	case f.turn <- struct{}{}:
		defer func() { <-f.turn }()
	case <-ctx.Done():
		return false, ctx.Err()
	}
	return true, f.change(ctx, c, text)
}

func (f *file) change(ctx context.Context, c *change, text []byte) error {
	aside := strings.Contains(f.Check, NewFile)
	if aside {
		if err := f.checkAside(ctx, text); err != nil {
			return err
		}
	}
	if f.Reload == "" && (aside || f.Check == "") { // nothing can fail afterwards
		return errors.Join(c.write(c.path, text), c.finish())
	}
	if err := c.write(c.backup, c.old); err != nil {
		return err
	}
	if err := c.write(c.path, text); err != nil {
		return errors.Join(err, c.abandon())
	}
	if !aside {
		if err := run(ctx, "check", f.Check, f.Timeout); err != nil {
			return errors.Join(err, c.undo(), c.abandon())
		}
	}
	if err := run(ctx, "reload", f.Reload, f.Timeout); err != nil {
		if !c.existed { // the proxy may need the file to start
			return errors.Join(err, c.write(c.backup, text))
		}
		return errors.Join(err, c.undo())
	}
	return c.finish()
}

// checkAside checks a text in a temporary file with the name of the real one: some proxies
// choose the format by it.
func (f *file) checkAside(ctx context.Context, text []byte) error {
	dir, err := os.MkdirTemp("", "firebreak-")
	if err != nil {
		return fmt.Errorf("check: %w", err)
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, filepath.Base(f.To))
	if err := os.WriteFile(path, text, 0o600); err != nil {
		return fmt.Errorf("check: %w", err)
	}
	if err := run(ctx, "check", f.Check, f.Timeout, path); err != nil {
		return errors.New(strings.ReplaceAll(err.Error(), dir+"/", "")) // the same fault has the same text each time
	}
	return nil
}

// recover brings the old file back if a crash has left an unchecked one.
func (f *file) recover() error {
	if f.To == Stdout {
		return nil
	}
	c, err := f.open()
	if err != nil || !c.unfinished || !c.existed {
		return nil // install reports the error
	}
	return c.undo()
}

// change is the state of a file before a change.
type change struct {
	path, backup string
	like         fs.FileInfo // of the file, for its mode and owner; nil if there is none
	old          []byte      // the last text that the proxy took
	existed      bool        // there is such a text
	unfinished   bool        // an earlier change has not reached the proxy
}

func (f *file) open() (c *change, err error) {
	c = &change{path: f.To}
	if target, err := filepath.EvalSymlinks(f.To); err == nil {
		c.path = target
	}
	c.backup = filepath.Join(filepath.Dir(c.path), "."+filepath.Base(c.path)+".old")
	switch c.like, err = os.Stat(c.path); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return nil, err
	case !c.like.Mode().IsRegular():
		return nil, fmt.Errorf("%s is no regular file", c.path)
	}
	if c.old, err = os.ReadFile(c.backup); err == nil {
		c.unfinished, c.existed = true, len(c.old) > 0
	} else if c.existed = c.like != nil; c.existed {
		if c.old, err = os.ReadFile(c.path); err != nil {
			return nil, err
		}
	}
	return c, nil
}

// write replaces a file atomically. It gets the mode and owner of the old file.
func (c *change) write(path string, text []byte) error {
	if err := c.replace(path, text); err != nil {
		if at, ok := errors.AsType[*fs.PathError](err); ok {
			err = at.Err // the path is a random one
		}
		return fmt.Errorf("user %d cannot write in directory %s: %w", os.Getuid(), filepath.Dir(path), err)
	}
	return nil
}

func (c *change) replace(path string, text []byte) error {
	mode := fs.FileMode(0o644)
	if c.like != nil {
		mode = c.like.Mode().Perm()
	}
	pending, err := renameio.NewPendingFile(path, renameio.WithTempDir(filepath.Dir(path)), renameio.WithStaticPermissions(mode))
	if err != nil {
		return err
	}
	defer pending.Cleanup()
	if c.like != nil {
		if owner, ok := c.like.Sys().(*syscall.Stat_t); ok {
			_ = pending.Chown(int(owner.Uid), int(owner.Gid)) // only root may give a file away
		}
	}
	if _, err := pending.Write(text); err != nil {
		return err
	}
	return pending.CloseAtomicallyReplace()
}

// undo brings the old file back.
func (c *change) undo() error {
	if !c.existed {
		return os.Remove(c.path)
	}
	return c.write(c.path, c.old)
}

// abandon ends a change of which the proxy has not heard.
func (c *change) abandon() error {
	if c.unfinished {
		return nil
	}
	return c.finish()
}

func (c *change) finish() error {
	if err := os.Remove(c.backup); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
