// Package settings reads the directory in which users keep their own settings for routes, in the language
// of their proxy. A file is named after a pattern, with + for a slash and _ for a wildcard:
//
//	shop.example.com.conf
//	shop.example.com+api.conf
//	_.example.com.conf
//
// A file covers all URLs of its pattern, in any letter case and whichever routes they belong to. The files that
// cover a URL add up, so neither a label nor a further file removes a login. Only an exemption replaces the wider
// files. Whatever is in doubt closes its URLs: a file that cannot be used, a file with a wrong extension, and a
// sum in which one file could get round another.
package settings

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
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
	maxFileBytes  = 1 << 20
	challengePath = "/.well-known/acme-challenge"
)

var (
	replaceMark = regexp.MustCompile(`(?m)^\s*#\s*firebreak:\s*replace\s*$`)

	// webroot is certbot's recipe. A nested location passes nothing to the app, unless it says so itself.
	webroot = regexp.MustCompile(`^location\s+~\s+\^\s*\{[^{}]*\}$`)
)

// File is one file of settings. It is never modified.
type File struct {
	Pattern route.Pattern
	Path    string
	Text    string // without white space at its end
	Err     error  // why it cannot be used; its URLs must then get the status 503

	language   *language
	statements []string
	exempts    bool       // it replaces the wider files for its own spelling of the path
	webroot    bool       // it is certbot's recipe
	elsewhere  *Elsewhere // nil unless it stands for a file that only another edge has
}

// isBlank reports whether the file has at most comments.
func (f *File) isBlank() bool { return len(f.statements) == 0 && f.Err == nil }

// Dir is a directory of settings. Not safe for concurrent use.
type Dir struct {
	path, proxy string

	// From the last Read.
	files   []listing.File
	listErr string
	set     *Set
	dropAt  time.Time // when missing or empty files take effect; zero if there are none
}

// New returns a Dir for a kind of proxy. An empty path has no settings. Without a kind, each file's extension
// tells its language.
func New(path, proxy string) *Dir { return &Dir{path: path, proxy: proxy} }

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
		next.addAll(files, d.proxy)
	case d.set == nil || d.set.unlisted != nil:
		next.unlisted = fmt.Errorf("all routes answer 503 until the directory proxy.settings exists and is readable: %w", err)
	default:
		*next = *d.set
		next.gone = fmt.Errorf("restore the directory proxy.settings, or all routes answer 503 after a restart: %w", err)
	}
	if d.set != nil && d.set.unlisted == nil && next.drops(d.set) {
		d.dropAt = cmp.Or(d.dropAt, time.Now().Add(patience.SettingsGone))
		if time.Now().Before(d.dropAt) {
			return d.set
		}
	}
	*d = Dir{path: d.path, proxy: d.proxy, files: files, listErr: fmt.Sprint(err), set: next}
	return next
}

// drops reports whether s may open URLs that an earlier set covers: a file is gone, or is newly empty.
func (s *Set) drops(earlier *Set) bool {
	for pattern, f := range s.files {
		old := earlier.files[pattern]
		wasEmpty := old != nil && old.Text == "" && old.Err == nil
		if f.Text == "" && f.Err == nil && !wasEmpty {
			return true
		}
	}
	for pattern, old := range earlier.files {
		if s.files[pattern] == nil && !old.isBlank() {
			return true
		}
	}
	return len(s.strays) < len(earlier.strays) && len(s.files) <= len(earlier.files)
}

func (s *Set) addAll(files []listing.File, proxy string) {
	var others []string
	for _, listed := range files {
		pattern, err := patternOf(strings.TrimSuffix(filepath.Base(listed.Path), filepath.Ext(listed.Path)))
		usual := byExtension[extensionOf(listed.Path)]
		if err != nil || usual == nil {
			others = append(others, listed.Path)
			continue
		}
		f := &File{Pattern: pattern, Path: listed.Path, language: cmp.Or(byProxy[proxy], usual)}
		err = f.read(listed)
		if other := s.files[pattern]; other != nil {
			err = fmt.Errorf("%s is for the same route: remove one of them", other.Path)
		}
		if err != nil {
			f = &File{Pattern: pattern, Path: f.Path, Err: fmt.Errorf("%s answers 503 until you fix %s: %w", pattern, f.Path, err)}
		}
		s.files[pattern] = f
	}
	for _, path := range others {
		s.addStray(path)
	}
}

func (f *File) read(listed listing.File) error {
	if !listed.Regular || listed.Size > maxFileBytes {
		return errors.New("want a file of at most 1 MiB, or a link to one")
	}
	text, err := textfile.Read(f.Path)
	if err == nil && byExtension[extensionOf(f.Path)] == yamlLanguage {
		err = yaml.Unmarshal([]byte(text), new(any))
	}
	f.Text = strings.TrimRight(strings.ReplaceAll(text, "\r\n", "\n"), " \t\n")
	f.statements = f.language.split(f.Text)
	f.webroot = f.Pattern.Path == challengePath && webroot.MatchString(strings.Join(f.statements, "")) && !strings.Contains(f.Text, "_pass")
	f.exempts = f.Text == "" || f.webroot || replaceMark.MatchString(f.Text)
	return err
}

func extensionOf(path string) string { return strings.ToLower(strings.TrimSpace(filepath.Ext(path))) }

// patternOf parses a file's name without its extension.
func patternOf(name string) (route.Pattern, error) {
	text := strings.ReplaceAll(name, "+", "/")
	if domain, ok := strings.CutPrefix(text, "_."); ok {
		text = "*." + domain
	}
	return route.ParsePattern(text)
}
