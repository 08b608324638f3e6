// Package mention finds the apps to which a user's own configuration of nginx or HAProxy sends requests. It
// looks for upstreams and backends with the name app_NAME, which the shipped templates define. The proxy
// refuses its whole configuration if one of them is missing.
//
// It also finds the access logs of nginx, which the log to the edge must not replace.
package mention

import (
	"regexp"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

var (
	comment    = regexp.MustCompile(`(?m)(^|[\s;{}])#.*`)
	use        = regexp.MustCompile(`(?:_pass\s+["']?(?:\w+://)?|_backend\s+["']?|nbsrv\()app_([a-z0-9-]+)(?:[\s;/"'$)]|$)`)
	definition = regexp.MustCompile(`\b(?:upstream|backend|listen)\s+["']?app_([\w.-]+)`)
	include    = regexp.MustCompile(`\binclude\s+["']?([^\s;"']+)`)
)

type content struct{ used, defined, includes []string }

func (c content) included() []string { return c.includes }

func parse(text string) content {
	if !strings.Contains(text, "app_") && !strings.Contains(text, "include") {
		return content{}
	}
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
type Scanner struct{ files tree[content] }

// Apps returns the apps that some files use and do not define, sorted. The patterns name the files, relative
// to the directory of output. It follows include directives, and skips output itself and what it cannot read.
func (s *Scanner) Apps(output string, patterns []string) []string {
	s.files = s.files.reread(output, patterns, parse)
	var used []string
	defined := map[string]bool{}
	for _, c := range s.files {
		used = append(used, c.used...)
		for _, app := range c.defined {
			defined[app] = true
		}
	}
	slices.Sort(used)
	return slices.DeleteFunc(slices.Compact(used), func(app string) bool { return defined[app] || fleet.App(app).Check() != nil })
}
