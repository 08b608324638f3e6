package settings

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/route"
)

// Set is the content of a directory at one time. It is never modified.
type Set struct {
	files    map[route.Pattern]*File
	strays   []stray
	unlisted error // closes all routes; nil once the directory has been listed
	gone     error // the directory cannot be listed any more
}

func (s *Set) sorted() []*File {
	return slices.SortedFunc(maps.Values(s.files), func(a, b *File) int { return strings.Compare(a.Path, b.Path) })
}

// Sites returns the sites of a table with their settings, sorted by host. Further files count as if the
// directory had them.
func (s *Set) Sites(table *route.Table, further ...*File) []Site {
	routes := map[string][]route.Route{}
	wildcards := map[string]bool{} // that include a host with a route
	for _, site := range table.Sites() {
		routes[site.Host] = site.Routes
		wildcards[route.WildcardOf(site.Host)] = true
	}
	hasRoute := func(host string) bool {
		return routes[host] != nil || routes[route.WildcardOf(host)] != nil || wildcards[host]
	}
	all := append(s.sorted(), further...)
	for _, stray := range s.strays {
		all = append(all, stray.closers(hasRoute)...)
	}
	files := map[string][]*File{}
	for _, f := range all {
		host := f.Pattern.Host
		files[host] = append(files[host], f)
		if inherited := routes[route.WildcardOf(host)]; routes[host] == nil && inherited != nil {
			routes[host] = inherited
		}
	}
	sites := make([]Site, 0, len(routes))
	for _, host := range slices.Sorted(maps.Keys(routes)) {
		own := files[host]
		if wildcard := route.WildcardOf(host); wildcard != host {
			own = slices.Concat(files[wildcard], own)
		}
		if s.unlisted != nil {
			own = append(own, &File{Err: s.unlisted})
		}
		sites = append(sites, Site{host, partsOf(routes[host], own)})
	}
	return sites
}

// Match returns the part that includes a host name in lower case and a clean path.
func (s *Set) Match(table *route.Table, host, path string) (Part, bool) {
	sites := s.Sites(table)
	i := slices.IndexFunc(sites, func(s Site) bool { return s.Host == host })
	if i < 0 {
		i = slices.IndexFunc(sites, func(s Site) bool { return s.Host == route.WildcardOf(host) })
	}
	if i < 0 {
		return Part{}, false
	}
	for _, p := range sites[i].Parts {
		if route.Includes(p.Path, path) && route.Includes(p.Rest, strings.ToLower(path[len(p.Path):])) {
			return p, true
		}
	}
	return Part{}, false
}

// survey returns the paths of the files that apply to some route, and what needs a person.
func (s *Set) survey(table *route.Table) (used map[string]bool, problems []error) {
	used = map[string]bool{}
	reported := map[string]bool{}
	report := func(err error) {
		if err != nil && !errors.Is(err, errSpelling) && !reported[err.Error()] {
			reported[err.Error()] = true
			problems = append(problems, err)
		}
	}
	report(s.unlisted)
	report(s.gone)
	if len(s.files)+len(s.strays) == 0 {
		return used, problems
	}
	for _, site := range s.Sites(table) {
		for _, p := range site.Parts {
			report(p.Settings.Err)
			for _, f := range p.Settings.Files {
				report(f.Err)
				used[f.Path] = true
			}
		}
	}
	for _, f := range s.sorted() {
		report(f.Err)
	}
	for _, stray := range s.strays {
		if !used[stray.path] && !stray.quiet {
			report(fmt.Errorf("settings %s are ignored: %s", stray.path, nameRemedy))
		}
	}
	return used, problems
}

// Problems returns what needs a person. Each error names its files.
func (s *Set) Problems(table *route.Table) []error {
	_, problems := s.survey(table)
	return problems
}

// Unused returns the paths of the files of settings that apply to no route, sorted.
func (s *Set) Unused(table *route.Table) (paths []string) {
	used, _ := s.survey(table)
	for _, f := range s.sorted() {
		if !used[f.Path] {
			paths = append(paths, f.Path)
		}
	}
	return paths
}

// Unusable returns an error for each file of settings that closes its URLs, or for a directory that closes all.
func (s *Set) Unusable() error {
	errs := []error{s.unlisted}
	for _, f := range s.sorted() {
		errs = append(errs, f.Err)
	}
	return errors.Join(errs...)
}

// addMark says that a file is meant to add up. Only Reinterpreted looks for it.
var addMark = regexp.MustCompile(`(?m)^\s*#\s*firebreak:\s*add\s*$`)

// Reinterpreted returns an error for each file that means something else under the rule that the narrowest file
// replaces the others, and a wrong extension closes nothing.
func (s *Set) Reinterpreted() error {
	roots := map[string]route.Route{}
	for p := range s.files {
		roots[p.Host] = route.Route{Pattern: route.Pattern{Host: p.Host}}
	}
	errs := map[string]error{}
	proper := Set{files: s.files}
	for _, site := range proper.Sites(route.NewTable("", slices.Collect(maps.Values(roots)), nil)) {
		for _, p := range site.Parts {
			files := p.Settings.Files
			if len(files) < 2 || p.Rest != "" {
				continue
			}
			last := files[len(files)-1]
			wider := slices.DeleteFunc(slices.Clone(files[:len(files)-1]), func(f *File) bool { return f.isBlank() || f.Text == last.Text })
			if len(wider) > 0 && last.Err == nil && !addMark.MatchString(last.Text) {
				errs[last.Path] = fmt.Errorf("%s replaces %s, but after the restart they add up: give it the line '# firebreak: replace' "+
					"to keep its meaning, or the line '# firebreak: add' if it should get the wider settings", last.Path, namesOf(wider))
			}
		}
	}
	for _, stray := range s.strays {
		if len(stray.patterns) > 0 && !stray.quiet {
			errs[stray.path] = fmt.Errorf("after the restart, %s closes the route that its name begins with: %s", stray.path, nameRemedy)
		}
	}
	var sorted []error
	for _, path := range slices.Sorted(maps.Keys(errs)) {
		sorted = append(sorted, errs[path])
	}
	return errors.Join(sorted...)
}
