package settings

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/route"
)

const sumRemedy = "correct one of the files, or, if they only conflict, copy all settings into the last one, logins included, " +
	"with the line '# firebreak: replace'"

// errSpelling needs no alarm, because the URLs that the user has meant are served.
var errSpelling = errors.New("the path differs in letter case from that of an exemption, which may have a login")

// Sum is the settings of some URLs. The zero Sum has none.
type Sum struct {
	Files []*File // all that apply, the widest first
	Text  string  // for the proxy; empty if Err is set
	Err   error   // why the URLs must get the status 503

	active []*File // those that make up the Text
}

// Texts returns the text of each file, for a proxy whose files cannot be joined as text.
func (s Sum) Texts() []string { return textsOf(s.active) }

// Name returns the paths of the files that make up the Text.
func (s Sum) Name() string { return namesOf(s.active) }

// AllNames returns the paths of all Files.
func (s Sum) AllNames() string { return namesOf(s.Files) }

// Exempts reports whether the first of the Files replaces the wider ones.
func (s Sum) Exempts() bool { return len(s.Files) > 0 && s.Files[0].exempts }

// Remedy says what to do if the proxy refuses the Text of several files. It is empty for one file.
func (s Sum) Remedy() string {
	if len(s.active) < 2 {
		return ""
	}
	return sumRemedy
}

func textsOf(files []*File) (texts []string) {
	for _, f := range files {
		texts = append(texts, f.Text)
	}
	return texts
}

func namesOf(files []*File) string {
	var paths []string
	for _, f := range files {
		paths = append(paths, f.Path)
	}
	return strings.Join(paths, " and ")
}

// ignoresCase reports whether a file concerns other spellings of its path. An exemption does only if it may
// have a login.
func (f *File) ignoresCase() bool {
	return f.Err != nil || !f.isBlank() && !f.webroot && !(f.exempts && f.isPassive())
}

// sumOf adds up those files of a host and its wildcard that cover a path. Only the start of the path is
// spelled as given, and the rest is in any letter case.
func sumOf(files []*File, start, rest string) Sum {
	folded := strings.ToLower(start + rest)
	spelled := func(f *File) bool { return route.Includes(f.Pattern.Path, start) }
	var s Sum
	for _, f := range files {
		if spelled(f) || f.ignoresCase() && route.Includes(strings.ToLower(f.Pattern.Path), folded) {
			s.Files = append(s.Files, f)
		}
	}
	slices.SortStableFunc(s.Files, func(a, b *File) int {
		return cmp.Or(
			trueLast(!a.Pattern.IsWildcard(), !b.Pattern.IsWildcard()), cmp.Compare(len(a.Pattern.Path), len(b.Pattern.Path)),
			trueLast(a.Err != nil, b.Err != nil), trueLast(spelled(a), spelled(b)),
		)
	})
	for i, f := range slices.Backward(s.Files) {
		if f.exempts && spelled(f) {
			s.Files = s.Files[i:]
			break
		}
	}
	for _, f := range s.Files {
		if s.Err = s.add(f); s.Err != nil {
			return s
		}
	}
	if len(s.active) == 1 {
		s.Text = s.active[0].Text
	} else if len(s.active) > 1 {
		s.Text = s.active[0].language.join(s.active)
	}
	return s
}

// add adds a narrower file, unless the sum could let a request pass that one of its files refuses.
func (s *Sum) add(f *File) error {
	switch {
	case f.Err != nil:
		return f.Err
	case f.isBlank() || slices.Contains(s.Texts(), f.Text):
		return nil
	case f.exempts && len(s.active) > 0: // it was not written to stand beside them
		return fmt.Errorf("%w: %s applies only as it is spelled, so write the path as %s", errSpelling, f.Path, f.Pattern.Path)
	}
	for _, wider := range s.active {
		if statement := cmp.Or(f.getsRound(wider, false), wider.getsRound(f, true)); statement != "" {
			return fmt.Errorf("%s answers 503, because %s and %s add up, and %q in one could get round a login in the other: %s",
				f.Pattern, wider.Path, f.Path, strings.Fields(statement)[0], sumRemedy)
		}
	}
	s.active = append(s.active, f)
	return nil
}

func trueLast(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

// Part is those URLs of a route that have the same settings.
type Part struct {
	route.Route               // its Path is that of the part
	Rest        string        // a further path that follows in any letter case; empty for none
	Of          route.Pattern // of the whole route
	Settings    Sum
}

// Site is a route.Site whose routes are cut into parts. Each part leads to the app of its route.
type Site struct {
	Host  string
	Parts []Part // the first that includes a path applies
}

// partsOf cuts the routes of a site where the files begin. A route's path is case-sensitive and a file's is not, so
// each part is preceded by one for every file that begins below it in another spelling.
func partsOf(routes []route.Route, files []*File) []Part {
	parts := make([]Part, 0, len(routes))
	for _, r := range routes {
		parts = append(parts, Part{Route: r, Of: r.Pattern})
	}
	add := func(p Part) {
		if !slices.ContainsFunc(parts, func(o Part) bool { return o.Path == p.Path && o.Rest == p.Rest }) {
			parts = append(parts, p)
		}
	}
	for _, f := range files {
		if i := slices.IndexFunc(routes, func(r route.Route) bool { return route.Includes(r.Path, f.Pattern.Path) }); i >= 0 {
			p := parts[i]
			p.Path = f.Pattern.Path
			add(p)
		}
	}
	spelled := parts
	for _, f := range files {
		folded := strings.ToLower(f.Pattern.Path)
		for _, p := range spelled {
			if f.ignoresCase() && route.Includes(strings.ToLower(p.Path), folded) {
				p.Rest = folded[len(p.Path):]
				add(p)
			}
		}
	}
	for i, p := range parts {
		parts[i].Settings = sumOf(files, p.Path, p.Rest)
	}
	slices.SortStableFunc(parts, func(a, b Part) int { return cmp.Or(len(b.Path)-len(a.Path), len(b.Rest)-len(a.Rest)) })
	return parts
}

// Mixed reports whether the settings depend on the path. A path that the proxy and the app read differently could
// then avoid a login. Certbot's recipe does not count, because it passes nothing to the app.
func (s Site) Mixed() bool {
	var first *Sum
	for i := range s.Parts {
		sum := &s.Parts[i].Settings
		if len(sum.active) == 1 && sum.active[0].webroot && sum.Err == nil {
			continue
		}
		first = cmp.Or(first, sum)
		if sum.Text != first.Text || (sum.Err == nil) != (first.Err == nil) {
			return true
		}
	}
	return false
}
