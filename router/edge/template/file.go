package template

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/google/renameio/v2"
)

// change replaces the text of one file.
//
// From the start of a change until the proxy has taken it, a hidden backup beside the file
// has the text from before; it is empty if there was no file. So a backup that exists says
// that the proxy may not have the file's text, also after a crash.
type change struct {
	Spec
	path, backup string      // path is To without symbolic links
	like         fs.FileInfo // of the file, for its mode and owner; nil if there is none
	old, text    []byte      // the last text that the proxy took, and the new one
	existed      bool        // there is an old text
	unfinished   bool        // an earlier change has not reached the proxy
}

// newChange reads the state of a file. It changes nothing yet.
func newChange(spec Spec, text []byte) (c *change, err error) {
	c = &change{Spec: spec, path: spec.To, text: text}
	if target, err := filepath.EvalSymlinks(spec.To); err == nil {
		c.path = target
	}
	c.backup = filepath.Join(filepath.Dir(c.path), "."+filepath.Base(c.path)+".old")
	switch c.like, err = os.Stat(c.path); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return nil, err
	case !c.like.Mode().IsRegular():
		return nil, fmt.Errorf("%s is not a regular file", c.path)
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

// needed reports whether the proxy may lack the new text.
func (c *change) needed() bool { return !c.existed || c.unfinished || !bytes.Equal(c.old, c.text) }

// recoverFile brings the old file back if a crash has left an unchecked one.
func recoverFile(spec Spec) error {
	if spec.To == Stdout {
		return nil
	}
	c, err := newChange(spec, nil)
	if err != nil || !c.unfinished || !c.existed {
		return nil // the next update reports the error
	}
	return c.undo()
}

// checkCopy checks the new text in a copy beside the file, where the check finds the files that
// the text includes by relative paths. A proxy that is not told to reload watches that directory
// and would load the copy, so then it goes to a temporary one, with links to those files.
func (c *change) checkCopy(ctx context.Context, watched bool) error {
	to, _ := filepath.Abs(c.To) // fails only without a working directory
	dir, name := filepath.Dir(to), copyName(filepath.Base(to))
	if watched {
		var err error
		if dir, err = os.MkdirTemp("", "firebreak-"); err != nil {
			return fmt.Errorf("check: %w", err)
		}
		defer os.RemoveAll(dir)
		linkNeighbours(to, dir)
	}
	path := filepath.Join(dir, name)
	err := c.write(path, c.text)
	if err != nil && c.path != c.To && !watched { // only the directory of the link's target must be writable
		path = filepath.Join(filepath.Dir(c.path), name)
		err = c.write(path, c.text)
	}
	if err != nil {
		return err
	}
	defer os.Remove(path)
	if err := c.runCheck(ctx, path); err != nil {
		text := strings.NewReplacer(path, to, name, filepath.Base(to)).Replace(err.Error()) // the copy is gone when a person looks
		if watched && strings.Contains(text, dir) {
			text += fmt.Sprintf("; %s was a copy of %s for the check, so use absolute paths for files outside it", dir, filepath.Dir(to))
		}
		return errors.New(text)
	}
	return nil
}

// linkNeighbours puts links to the other entries of a file's directory into dir.
func linkNeighbours(file, dir string) {
	entries, _ := os.ReadDir(filepath.Dir(file)) // the check reports what it misses
	for _, e := range entries {
		if e.Name() != filepath.Base(file) {
			_ = os.Symlink(filepath.Join(filepath.Dir(file), e.Name()), filepath.Join(dir, e.Name()))
		}
	}
}

// copyName returns the name of a file's copy. Patterns such as *.conf skip it, and a proxy still
// sees the format: most by the end of the name, Caddy by its start.
func copyName(name string) string {
	if rest, ok := strings.CutPrefix(name, "Caddyfile"); ok {
		return "Caddyfile.firebreak-new" + rest
	}
	return ".firebreak-new." + name
}

// write replaces a file atomically. It gets the mode and owner of the old file; a first file
// gets 0644 less the umask.
func (c *change) write(path string, text []byte) error {
	if err := c.replace(path, text); err != nil {
		return writeError(filepath.Dir(path), err)
	}
	return nil
}

func writeError(dir string, err error) error {
	if at, ok := errors.AsType[*fs.PathError](err); ok {
		err = at.Err // the path is a random one
	}
	return fmt.Errorf("user %d cannot write in directory %s: %w", os.Getuid(), dir, err)
}

func (c *change) replace(path string, text []byte) error {
	mode := renameio.WithPermissions(0o644)
	if c.like != nil {
		mode = renameio.WithStaticPermissions(c.like.Mode().Perm())
	}
	dir := filepath.Dir(path)
	if c.scratch != "" && path == c.path {
		dir = c.scratch
		if os.Mkdir(dir, 0o755) == nil {
			_ = os.Chmod(dir, 0o755) // despite the umask: Traefik loads nothing if it cannot list a directory
		}
	}
	pending, err := renameio.NewPendingFile(path, renameio.WithTempDir(dir), mode)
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

func (c *change) apply() error { return c.write(c.path, c.text) }

func (c *change) saveOld() error {
	if !c.existed {
		return c.write(c.backup, nil)
	}
	return c.save(c.old)
}

// save writes the backup. An empty text becomes an empty line, because an empty backup means no file.
func (c *change) save(text []byte) error {
	if len(text) == 0 {
		text = []byte("\n")
	}
	return c.write(c.backup, text)
}

// saveNew makes the new text the one that a later failure brings back.
func (c *change) saveNew() error { return c.save(c.text) }

// undo brings the old file back.
func (c *change) undo() error {
	if !c.existed {
		return remove(c.path)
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

func (c *change) finish() error { return remove(c.backup) }

func remove(path string) error {
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
