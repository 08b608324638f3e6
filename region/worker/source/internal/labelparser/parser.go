package labelparser

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/host/spelling"
	"github.com/firebreak-dev/firebreak/region/internal/machines/redact"
)

// maxProblems is how many keys an error or a warning names.
const maxProblems = 5

// Parser reads the keys of one source. It is safe for concurrent use.
type Parser struct {
	syntax syntax
	names  []string // the shared keys, and the source's own
	tagged []entry  // see WithTags
}

// Labels returns a parser for the labels of containers. own are the keys that only this source has,
// without the prefix. A last part in capitals stands for any text, as in "port.NAME". If own has
// "meta.KEY", the parser itself reads those keys, into Settings.Meta.
func Labels(own ...string) Parser {
	return Parser{syntax: labelSyntax, names: slices.Concat(shared, own)}
}

// Meta is like [Labels], for the meta of a registration in Consul or Nomad.
func Meta(own ...string) Parser { return Parser{syntax: metaSyntax, names: slices.Concat(shared, own)} }

// Owns reports whether a key is meant for Firebreak, even if it is unknown. That includes a label with
// a misspelt prefix before a known key, so that "Firebreak.app" and "firebrake.app" get a warning.
func (p Parser) Owns(key string) bool {
	_, _, ok := p.cutPrefix(key)
	return ok
}

// Disabled reports whether the key enable is false. The other keys do not matter then.
func (p Parser) Disabled(all map[string]string) bool {
	return slices.ContainsFunc(p.entries(all), func(e entry) bool { return e.name == "enable" && e.isFalse() })
}

// Parse reads the keys that p owns. It passes the source's own keys to setOwn in sorted order,
// without their prefix and with their values untrimmed. The error names up to five wrong keys,
// because a label can only be changed by creating the container again.
func (p Parser) Parse(all map[string]string, setOwn func(name, value string) error) (Settings, error) {
	entries := p.entries(all)
	hasCheck := slices.ContainsFunc(entries, func(e entry) bool { return e.name == "check" })
	var s Settings
	var problems, unknown []string
	for _, e := range entries {
		p.syntax = e.syntax                                              // of this copy of the parser
		if e.name == "" && e.isFalse() && p.nearest(e.key) == "enable" { // a private machine must not be published
			problems = append(problems[:min(len(problems), maxProblems-1)], p.describeUnknown(e.key))
			continue
		}
		if e.name == "" {
			if len(unknown) < maxProblems {
				unknown = append(unknown, p.describeUnknown(e.key))
			}
			continue
		}
		err := p.set(&s, e, setOwn)
		if err == nil && !hasCheck && strings.HasPrefix(e.name, "check.") {
			err = errors.New(p.syntax.noCheck)
		}
		if err != nil && len(problems) < maxProblems {
			problems = append(problems, fmt.Sprintf("%s: %v", p.describe(e), err))
		}
	}
	if problems != nil {
		// An unknown key may be the cause, such as a misspelt check before its settings.
		return Settings{}, errors.New(strings.Join(append(problems, unknown...), "; "))
	}
	s.Ignored = strings.Join(unknown, "; ")
	return s, nil
}

func (p Parser) set(s *Settings, e entry, setOwn func(name, value string) error) error {
	value := strings.TrimSpace(e.value)
	switch {
	case isRoute(e.name):
		s.addRoutes(e.name, value)
		return nil
	case p.syntax.templated && (value == "" || strings.Contains(value, "${")):
		return errors.New("want a value that is not empty and has no ${…}")
	case slices.Contains(shared, e.name) || strings.HasPrefix(e.name, headerPrefix):
		return s.set(e.name, value)
	case strings.HasPrefix(e.name, "meta."):
		return s.setMeta(strings.TrimPrefix(e.name, "meta."), e.value)
	}
	return setOwn(e.name, e.value)
}

// entry is a key that is meant for Firebreak.
type entry struct {
	key, value string // as the user wrote them
	name       string // the key as this package writes it; empty if it is unknown
	syntax     syntax
}

func (e entry) isFalse() bool {
	on, err := parseSwitch(strings.TrimSpace(e.value))
	return err == nil && !on
}

// entries returns the keys that p owns by name, so that "check" comes before its settings.
func (p Parser) entries(all map[string]string) []entry {
	var entries []entry
	for key, value := range all {
		rest, exact, ok := p.cutPrefix(key)
		if !ok {
			continue
		}
		e := entry{key: key, value: value, syntax: p.syntax}
		if exact {
			e.name = p.lookUp(rest)
		}
		entries = append(entries, e)
	}
	slices.SortFunc(entries, func(a, b entry) int { return cmp.Compare(a.key, b.key) })
	entries = slices.Concat(p.tagged, entries) // a later entry overrides
	slices.SortStableFunc(entries, func(a, b entry) int { return cmp.Compare(a.name, b.name) })
	return entries
}

// cutPrefix returns the key without its prefix. ok means that the key is meant for Firebreak, and
// exact that its prefix is spelt correctly.
func (p Parser) cutPrefix(key string) (rest string, exact, ok bool) {
	prefix := p.syntax.prefix
	if rest, ok := strings.CutPrefix(p.syntax.fold(key), prefix); ok {
		return rest, true, true
	}
	const maxTypos = 2
	first, rest, found := strings.Cut(key, ".")
	if !p.syntax.typos || !found || len(first) >= len(prefix)+maxTypos { // a key may have megabytes
		return "", false, false
	}
	first = strings.ToLower(first) + "."
	rest = strings.ToLower(rest)
	return rest, false, first == prefix || slices.Contains(p.names, rest) && spelling.Distance(first, prefix) <= maxTypos
}

// lookUp returns the name of a key without its prefix, or "" if there is no such key.
func (p Parser) lookUp(text string) string {
	for _, name := range p.names {
		stem := stemOf(name)
		if rest, ok := strings.CutPrefix(text, p.syntax.spell(stem)); ok && (rest != "") == (stem != name) {
			return stem + rest
		}
	}
	return ""
}

// stemOf returns a name without its placeholder, if it has one.
func stemOf(name string) string { return strings.TrimRight(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZ") }

// describe returns a known key for an error, with its value unless that may be a secret.
func (p Parser) describe(e entry) string {
	text := p.syntax.noun + " " + shorten(e.key)
	if strings.HasPrefix(e.name, headerPrefix) {
		return text
	}
	if e.name == "check" || e.name == "check.host" {
		e.value = redact.URL(e.value)
	}
	return fmt.Sprintf("%s%s%.80q", text, p.syntax.equals, e.value)
}

func (p Parser) describeUnknown(key string) string {
	text := fmt.Sprintf("%s %s: no such %s: ", p.syntax.noun, shorten(key), p.syntax.item)
	if name := p.nearest(key); name != "" {
		return text + "change it to " + shorten(p.syntax.prefix+p.syntax.spell(name))
	}
	return text + fmt.Sprintf("want %q followed by one of %s", p.syntax.prefix, p.syntax.spell(strings.Join(p.names, ", ")))
}

// nearest returns the name that an unknown key probably means, or "".
func (p Parser) nearest(key string) string {
	rest, _, _ := p.cutPrefix(key)
	rest = strings.NewReplacer("_", ".", "-", ".").Replace(strings.ToLower(rest))
	if strings.HasPrefix(rest, strings.TrimSuffix(headerPrefix, ".")) && slices.Contains(p.names, "check") { // a header's name would count as typos
		return headerPrefix + "NAME"
	}
	if near := spelling.Near(rest, p.names, 1); len(near) > 0 {
		return near[0]
	}
	return ""
}

// shorten makes a key safe to print. It cuts at a colon, because a key such as
// "firebreak.check.header.Token: abc" has the header's value.
func shorten(key string) string {
	if before, _, ok := strings.Cut(key, ":"); ok {
		key = before + ":…"
	}
	return strings.Trim(fmt.Sprintf("%.64q", key), `"`)
}
