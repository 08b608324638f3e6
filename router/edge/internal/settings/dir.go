// Package settings reads the directory in which users keep their own settings for routes, in the language
// of their proxy. A file is named after a pattern, with + for a slash and _ for a wildcard:
//
//	shop.example.com.conf
//	shop.example.com+api.conf
//	_.example.com.conf
//
// A file covers all URLs of its pattern, and the most specific file wins, as for routes. So no label can
// remove the login of a host from one of its paths. A file that cannot be used closes its URLs.
//
// A name without an extension of settings is a pattern as a whole. Its URLs are closed, unless that pattern has a
// proper file too. So shop.example.com.txt leaves shop.example.com open, and only raises an alarm. To guess the
// pattern would close the shop for a password file shop.example.com.users, or for a login that was turned off
// by renaming it to shop.example.com.conf.off.
package settings

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/internal/host/file/textfile"
	"github.com/firebreak-dev/firebreak/router/edge/internal/listing"
)

const (
	maxFileBytes = 1 << 20
)

var (
	yamlExtensions = []string{".yml", ".yaml", ".json"}
	extensions     = append([]string{".conf", ".cfg", ".caddy"}, yamlExtensions...)

	// otherExtensions are those of files that users keep beside their settings.
	otherExtensions = []string{".md", ".htpasswd"}

	errNoExtension = errors.New("end the file's name in one of " + strings.Join(extensions, " "))
)

// File is one file of settings. It is never modified.
type File struct {
	Pattern route.Pattern
	Path    string
	Text    string // without white space at its end
	Err     error  // why it cannot be used; its URLs must then get the status 503
}

func (f *File) isEmpty() bool { return f.Text == "" && f.Err == nil }

func (f *File) lacksExtension() bool { return errors.Is(f.Err, errNoExtension) }

func (f *File) problem() error {
	return fmt.Errorf("%s answers 503 until you fix %s: %w", f.Pattern, f.Path, f.Err)
}

// Dir is a directory of settings. Not safe for concurrent use.
type Dir struct {
	path string

	// From the last Read.
	files   []listing.File
	listErr string
	set     *Set
	dropAt  time.Time // when missing or empty files take effect; zero if there are none
}

// New returns a Dir. An empty path has no settings.
func New(path string) *Dir { return &Dir{path: path} }

// Read returns the settings. The result stays the same pointer until a file changes. While the directory
// is missing or cannot be listed, the last settings stay. If it was never listed, all routes are closed.
func (d *Dir) Read() *Set {
	files, err := listing.Read(d.path, 0)
	if d.path == "" {
		err = nil
	}
	if d.set != nil && slices.Equal(files, d.files) && fmt.Sprint(err) == d.listErr {
		d.dropAt = time.Time{}
		return d.set
	}
	next := &Set{files: map[route.Pattern]*File{}}
	switch {
	case err == nil:
		next.addAll(files)
	case d.set == nil || d.set.fallback != nil:
		next.fallback = &File{Path: d.path, Err: err}
		next.problems = []error{fmt.Errorf("all routes answer 503 until the directory proxy.settings exists and is readable: %w", err)}
	default:
		next.files = d.set.files
		next.problems = []error{fmt.Errorf("restore the directory proxy.settings, or all routes answer 503 after a restart: %w", err)}
	}
	if d.set != nil && next.drops(d.set) {
		d.dropAt = cmp.Or(d.dropAt, time.Now().Add(patience.SettingsGone))
		if time.Now().Before(d.dropAt) {
			return d.set
		}
	}
	*d = Dir{path: d.path, files: files, listErr: fmt.Sprint(err), set: next}
	return next
}

func (s *Set) addAll(files []listing.File) {
	for _, f := range files {
		if slices.Contains(extensions, extensionOf(f.Path)) {
			s.add(f)
		} else {
			s.strays = append(s.strays, f.Path)
		}
	}
	for _, path := range s.strays {
		// No name shows whether ".com" or ".save" is an extension. A wrong guess names a host that has no route.
		pattern, err := patternOf(filepath.Base(path))
		if err == nil && s.files[pattern] == nil && !hasExtension(pattern.Path) {
			s.files[pattern] = &File{Pattern: pattern, Path: path, Err: errNoExtension}
		}
	}
}

func (s *Set) add(listed listing.File) {
	extension := filepath.Ext(listed.Path)
	pattern, err := patternOf(strings.TrimSuffix(filepath.Base(listed.Path), extension))
	if err != nil {
		s.problems = append(s.problems, fmt.Errorf("settings %s are ignored: name the file after a route, "+
			"as in shop.example.com+api%s or _.example.com%[2]s", listed.Path, extension))
		return
	}
	f := &File{Pattern: pattern, Path: listed.Path}
	if other := s.files[pattern]; other != nil {
		f.Err = fmt.Errorf("%s is for the same route: remove one of them", other.Path)
	} else {
		f.Text, f.Err = readText(listed)
	}
	if f.Err != nil {
		s.problems = append(s.problems, f.problem())
	}
	s.files[pattern] = f
}

func extensionOf(path string) string { return strings.ToLower(strings.TrimSpace(filepath.Ext(path))) }

// hasExtension reports whether the path in a file's name is that of a backup or a note, as in /api.conf.save.
func hasExtension(path string) bool {
	contains := func(extension string) bool { return strings.Contains(strings.ToLower(path), extension) }
	return slices.ContainsFunc(slices.Concat(extensions, otherExtensions), contains)
}

// patternOf parses a file's name without its extension.
func patternOf(name string) (route.Pattern, error) {
	text := strings.ReplaceAll(name, "+", "/")
	if domain, ok := strings.CutPrefix(text, "_."); ok {
		text = "*." + domain
	}
	return route.ParsePattern(text)
}

func readText(f listing.File) (string, error) {
	if !f.Regular || f.Size > maxFileBytes {
		return "", errors.New("want a file of at most 1 MiB, or a link to one")
	}
	text, err := textfile.Read(f.Path)
	if err == nil && slices.Contains(yamlExtensions, extensionOf(f.Path)) {
		err = yaml.Unmarshal([]byte(text), new(any))
	}
	if err != nil {
		return "", err
	}
	return strings.TrimRight(strings.ReplaceAll(text, "\r\n", "\n"), " \t\n"), nil
}
