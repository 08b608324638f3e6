// Package mention finds the apps to which a user's own configuration of nginx or HAProxy sends requests. It
// looks for upstreams and backends with the name app_NAME, which the shipped templates define. The proxy
// refuses its whole configuration if one of them is missing.
//
// It also finds the access logs of nginx, which the log to the edge must not replace.
package mention

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/router/edge/internal/listing"
)

const (
	maxFiles     = 20_000
	maxFileBytes = 16 << 20
)

var (
	comment    = regexp.MustCompile(`(?m)(^|[\s;{}])#.*`)
	use        = regexp.MustCompile(`(?:_pass\s+["']?(?:\w+://)?|_backend\s+["']?|nbsrv\()app_([a-z0-9-]+)(?:[\s;/"'$)]|$)`)
	definition = regexp.MustCompile(`\b(?:upstream|backend|listen)\s+["']?app_([\w.-]+)`)
	include    = regexp.MustCompile(`\binclude\s+["']?([^\s;"']+)`)
)

type content struct{ used, defined, includes []string }

func parse(text string) content {
	text = comment.ReplaceAllString(text, "$1")
	find := func(r *regexp.Regexp) (names []string) {
		for _, match := range r.FindAllStringSubmatch(text, -1) {
			names = append(names, match[1])
		}
		return names
	}
	return content{find(use), find(definition), find(include)}
}

// Scanner reads a file again only if it has changed. The zero value is ready. Not safe for concurrent use.
type Scanner struct{ parsed map[listing.File]content }

// Apps returns the apps that some files use and do not define, sorted. The patterns name the files, relative
// to the directory of output. It follows include directives, and skips output itself and what it cannot read.
func (s *Scanner) Apps(output string, patterns []string) []string {
	w := walk{before: s.parsed, parsed: map[listing.File]content{}}
	w.output, _ = os.Stat(output) // it may not exist yet
	for _, pattern := range patterns {
		for _, path := range glob(filepath.Dir(output), pattern) {
			w.visit(filepath.Dir(path), path)
		}
	}
	s.parsed = w.parsed
	var used []string
	defined := map[string]bool{}
	for _, c := range w.parsed {
		used = append(used, c.used...)
		for _, app := range c.defined {
			defined[app] = true
		}
	}
	slices.Sort(used)
	return slices.DeleteFunc(slices.Compact(used), func(app string) bool { return defined[app] || fleet.App(app).Check() != nil })
}

// walk is one call of Apps.
type walk struct {
	output         os.FileInfo
	before, parsed map[listing.File]content
}

// visit reads a file and those that it includes. Their paths are relative to root, as in nginx.
func (w walk) visit(root, path string) {
	f := listing.Stat(path)
	if _, visited := w.parsed[f]; visited || !f.Regular || f.Size > maxFileBytes || len(w.parsed) >= maxFiles {
		return
	}
	c, known := w.before[f]
	if !known {
		if info, err := os.Stat(path); err != nil || os.SameFile(info, w.output) {
			return
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return
		}
		if s := string(text); strings.Contains(s, "app_") || strings.Contains(s, "include") {
			c = parse(s)
		}
	}
	w.parsed[f] = c
	for _, pattern := range c.includes {
		for _, included := range glob(root, pattern) {
			w.visit(root, included)
		}
	}
}

// glob skips hidden files, as the proxies do.
func glob(dir, pattern string) []string {
	if !filepath.IsAbs(pattern) {
		pattern = filepath.Join(dir, pattern)
	}
	paths, _ := filepath.Glob(pattern) // a bad pattern matches nothing
	return slices.DeleteFunc(paths, func(path string) bool { return strings.HasPrefix(filepath.Base(path), ".") })
}
