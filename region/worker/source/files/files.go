package files

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/region/worker"
	"github.com/firebreak-dev/firebreak/region/worker/source/internal/own"
)

// maxEntries limits the entries of the directory.
const maxEntries = 20_000

// Config of the source.
type Config struct {
	Dir string // has the service files; required
}

// New returns the source. The directory need not exist yet.
func New(cfg Config) (worker.Source, error) {
	if cfg.Dir == "" {
		return worker.Source{}, errors.New("files: the directory of the service files is not set")
	}
	dir, err := filepath.Abs(cfg.Dir)
	if err != nil {
		return worker.Source{}, fmt.Errorf("files: %w", err)
	}
	d := &directory{path: dir}
	watch := func(ctx context.Context, changed func()) error { return watch(ctx, dir, &d.saving, changed) }
	return worker.Source{
		Name: "files", List: d.list, Watch: watch,
		Local: true, Verify: true, Forgets: worker.ForgetsAll,
	}, nil
}

// directory lists the machines of the service files.
type directory struct {
	path   string
	saving saving
	last   map[string]worker.Machine // by name of the file, from the previous list
}

func (d *directory) list(ctx context.Context) ([]worker.Machine, error) {
	entries, err := readDir(d.path)
	if err != nil {
		return nil, err
	}
	found := map[string]worker.Machine{}
	held := map[string]bool{} // files that keep their last machine, because a program is saving them
	var host own.Host
	for _, e := range entries {
		if err := ctx.Err(); err != nil {
			return nil, fmt.Errorf("read the service files in %s: %w", d.path, err)
		}
		switch name := e.Name(); {
		case isServiceFile(name):
			found[name], held[name] = d.read(name, &host)
		case isMisnamed(name):
			found[name] = worker.Machine{ID: name, Err: fmt.Errorf("%s is ignored: write it in TOML and end its "+
				"name with .toml, or move it out of the directory", filepath.Join(d.path, name))}
		}
	}
	d.holdAbsent(found, held)
	d.keepSwapped(found, held)
	d.keepReplaced(found, held)
	d.last = found
	return d.unique(found), nil
}

// readDir returns the entries of a directory in any order.
func readDir(path string) ([]os.DirEntry, error) {
	dir, err := os.Open(path + "/.") // fails at once for a named pipe
	if err != nil {
		return nil, fmt.Errorf("directory %s: %w: create it, and let the worker daemon read it", path, errors.Unwrap(err))
	}
	defer dir.Close()
	entries, err := dir.ReadDir(maxEntries + 1)
	if err != nil && err != io.EOF {
		return nil, err
	}
	if len(entries) > maxEntries {
		return nil, fmt.Errorf("directory %s has more than %d entries: move the other files out of it", path, maxEntries)
	}
	return entries, nil
}

// read returns the machine of a file, or the reason why there is none. held says that it is the machine
// of the previous list.
func (d *directory) read(name string, host *own.Host) (_ worker.Machine, held bool) {
	path := filepath.Join(d.path, name)
	unfinished := d.saving.has(name)
	m, err := readFile(path)
	last, known := d.last[name]
	if unfinished || d.saving.has(name) { // the first lines of a file are often valid on their own
		if known {
			return last, true
		}
		err = fmt.Errorf("%s is still being written: close it in the program that writes it", path)
	}
	if err != nil {
		return worker.Machine{ID: cmp.Or(last.ID, m.ID, stem(name)), Err: err, Keep: true}, false
	}
	m.Keep = true // also if the daemon finds a mistake
	m.Fixed = !host.Runs(m.Addresses)
	return m, false
}

// holdAbsent holds the files that have only just gone: many editors move a file away before they write
// the new one. Such a file may also be back since the directory was read.
func (d *directory) holdAbsent(found map[string]worker.Machine, held map[string]bool) {
	for name := range d.last {
		if _, listed := found[name]; !listed {
			held[name] = d.saving.has(name) || d.exists(name)
		}
	}
}

// keepSwapped gives a file its last machine again if a held file has been moved over it. The two may be
// swapping their names, and the list would then lack one machine for a moment.
func (d *directory) keepSwapped(found map[string]worker.Machine, held map[string]bool) {
	heldNames := slices.DeleteFunc(slices.Collect(maps.Keys(held)), func(name string) bool { return !held[name] })
	for name, m := range found {
		last, known := d.last[name]
		if !known || last.Err != nil || m.Err != nil || isSameProgram(last, m) {
			continue
		}
		for _, other := range heldNames {
			if isSameProgram(d.last[other], m) {
				found[name] = last
			}
		}
	}
}

func isSameProgram(a, b worker.Machine) bool {
	return a.App == b.App && slices.Equal(a.Addresses, b.Addresses) && slices.Equal(a.Services, b.Services)
}

// keepReplaced adds the machines of the held files that are absent.
func (d *directory) keepReplaced(found map[string]worker.Machine, held map[string]bool) {
	ids := map[string]bool{}
	for _, m := range found {
		ids[m.ID] = true
	}
	for name, m := range d.last {
		if _, listed := found[name]; !listed && !ids[m.ID] && held[name] {
			found[name] = m
		}
	}
}

func (d *directory) exists(name string) bool {
	_, err := os.Lstat(filepath.Join(d.path, name))
	return err == nil
}

// unique returns the enabled machines in the order of their files' names. Files with the same id give
// one error.
func (d *directory) unique(found map[string]worker.Machine) []worker.Machine {
	var machines []worker.Machine
	var names []string
	index := map[string]int{}
	for _, name := range slices.Sorted(maps.Keys(found)) {
		m := found[name]
		if errors.Is(m.Err, errDisabled) {
			continue
		}
		if i, taken := index[m.ID]; taken {
			machines[i] = worker.Machine{ID: m.ID, Keep: true, Err: fmt.Errorf("%s and %s both have the id %q: "+
				"give one of them another id", filepath.Join(d.path, names[i]), name, m.ID)}
			continue
		}
		index[m.ID] = len(machines)
		machines, names = append(machines, m), append(names, name)
	}
	return machines
}

func isServiceFile(name string) bool {
	return !strings.HasPrefix(name, ".") && strings.EqualFold(filepath.Ext(name), ".toml")
}

// isMisnamed reports whether a file was probably meant as a service file. Editors' swap and backup
// files are not.
func isMisnamed(name string) bool {
	endings := []string{".toml.txt", ".toml.rtf", ".toml ", ".tml", ".json", ".yaml", ".yml", ".hcl", ".conf", ".ini"}
	return !strings.HasPrefix(name, ".") &&
		slices.ContainsFunc(endings, func(end string) bool { return strings.HasSuffix(strings.ToLower(name), end) })
}

// stem returns the name of a file without its directory and extension.
func stem(path string) string { return strings.TrimSuffix(filepath.Base(path), filepath.Ext(path)) }
