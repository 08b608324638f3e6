package join

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
)

// aside lists the files of a copy that have been renamed. None is deleted, because the disk may be the
// only backup of the original.
type aside struct {
	from   []string
	suffix string
}

// setAside stops a role, and renames its keys, its data and its configuration file. If it is killed
// halfway, the role still counts as a copy, or has no key left.
func setAside(ctx context.Context, l installation.Layout, role config.Role, f config.File) (aside, error) {
	if err := checkOwnFiles(l, role, f); err != nil {
		return aside{}, err
	}
	if err := l.Disable(ctx, role, f); err != nil {
		return aside{}, err
	}
	a := aside{suffix: ".copy-" + time.Now().UTC().Format("20060102-150405")}
	files := f.Shared().TLS.Files()
	paths := []string{renewal.HostKeyFile(files), renewal.HostKeyFile(copyOf(files, staged)), files.Key, files.Cert, renewal.LearnedFile(files)}
	if data := filepath.Join(l.State, string(role)); data == filepath.Clean(f.Shared().Data) { // a new host uses no other
		paths = append(paths, data)
	}
	for _, path := range append(paths, l.ConfigFile(role), roleIn(l, role, f).RecordFile()) {
		switch err := os.Rename(path, path+a.suffix); {
		case err == nil:
			a.from = append(a.from, path)
		case !errors.Is(err, fs.ErrNotExist) && !isEmptyDir(path): // a mount point cannot be renamed
			return aside{}, errors.Join(fmt.Errorf("%s belongs to the original: move its content away, and try again (%w)", path, err), a.restore())
		}
	}
	return a, nil
}

// checkOwnFiles returns an error if the configuration file was copied from another --dir of this machine,
// and still names the original's files there.
func checkOwnFiles(l installation.Layout, role config.Role, f config.File) error {
	path := l.ConfigFile(role)
	dir := filepath.Dir(filepath.Dir(f.Shared().TLS.Cert))
	own, ownErr := os.Stat(path)
	other, otherErr := os.Stat(filepath.Join(dir, filepath.Base(path)))
	if ownErr != nil || otherErr != nil || os.SameFile(own, other) {
		return nil
	}
	return fmt.Errorf("%s names the original's files in %s, so nothing was changed: delete the copy, and join with an empty --dir", path, dir)
}

func isEmptyDir(path string) bool {
	entries, err := os.ReadDir(path)
	return err == nil && len(entries) == 0
}

// paths returns where the files are.
func (a aside) paths() (out []string) {
	for _, path := range a.from {
		out = append(out, path+a.suffix)
	}
	return out
}

// restore gives the files their names back. It stops at an error, so that no key returns without the
// record that shows the copy.
func (a aside) restore() error {
	for _, path := range slices.Backward(a.from) {
		if err := os.Rename(path+a.suffix, path); err != nil {
			return err
		}
	}
	return nil
}
