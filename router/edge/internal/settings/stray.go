package settings

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/route"
)

const nameRemedy = "name the file after a route, as in shop.example.com+api.conf or _.example.com.conf, " +
	"and end it in .caddy, .cfg, .conf, .json, .yaml or .yml; or end it in .disabled, .md or .htpasswd if it has no settings"

var (
	nameBreak     = regexp.MustCompile(`[^\w+~-]|$`)
	anyExtension  = regexp.MustCompile(`(?i)[.](caddy|cfg|conf|json|ya?ml)\b`)
	noteExtension = regexp.MustCompile(`(?i)[.](md|htpasswd)$`)
)

// stray is a file whose name is not a pattern with an extension of settings. It may be a login.
type stray struct {
	path     string
	patterns []route.Pattern // that its name begins with, the longest first; none for a copy of a proper file
	quiet    bool            // it needs no alarm unless it closes a route: it looks like a README
}

// addStray notes a file, unless settings refer to it, as a login does to its password file.
func (s *Set) addStray(path string) {
	name := filepath.Base(path)
	reference := regexp.MustCompile(regexp.QuoteMeta(strings.ToValidUTF8(filepath.Base(filepath.Dir(path))+"/"+name, "")) + `($|[^\w.+-])`)
	for _, f := range s.files {
		if reference.MatchString(f.Text) {
			return
		}
	}
	isNote := noteExtension.MatchString(name)
	out := stray{path: path, quiet: isNote || filepath.Ext(name) == ""}
	for _, at := range slices.Backward(nameBreak.FindAllStringIndex(name, -1)) {
		start, rest := name[:at[0]], name[at[0]:]
		pattern, err := patternOf(start)
		switch {
		case err != nil || strings.Contains(rest, "+"):
		case isNote && (rest != "" || pattern.Path != ""): // shop.md may be a host name
		case s.files[pattern] != nil && anyExtension.MatchString(rest):
			s.strays = append(s.strays, stray{path: path})
			return
		default:
			out.patterns = append(out.patterns, pattern)
		}
	}
	s.strays = append(s.strays, out)
}

// closers returns a broken file for each pattern that a stray closes. Of host names, that is the longest one with a
// route, so shop.example.com.au.txt spares shop.example.com. Paths need no route of their own, so it closes all.
func (s stray) closers(hasRoute func(host string) bool) (files []*File) {
	for _, p := range s.patterns {
		if !hasRoute(p.Host) {
			continue
		}
		files = append(files, &File{Pattern: p, Path: s.path})
		if p.Path == "" {
			break
		}
	}
	if len(files) > 0 {
		err := fmt.Errorf("%s answers 503 until you rename %s: %s", files[len(files)-1].Pattern, s.path, nameRemedy)
		for _, f := range files {
			f.Err = err
		}
	}
	return files
}
