package settings

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/route"
)

// Set is the content of a directory at one time. It is never modified.
type Set struct {
	files    map[route.Pattern]*File
	fallback *File // closes all routes; nil once the directory has been listed
	problems []error
	strays   []string // the paths of the files without an extension of settings
}

// Problems returns what needs a person. Each error names its file.
func (s *Set) Problems(table *route.Table) []error {
	if len(s.strays) == 0 {
		return s.problems
	}
	problems := slices.Clone(s.problems)
	used := s.used(table)
	for _, path := range s.strays {
		extension := extensionOf(path)
		if f := used[path]; f != nil {
			problems = append(problems, f.problem())
		} else if extension != "" && !slices.Contains(otherExtensions, extension) {
			problems = append(problems, fmt.Errorf("settings %s are ignored: %w", path, errNoExtension))
		}
	}
	return problems
}

// Unusable returns an error for each file of settings that closes its URLs, or for a directory that closes all.
func (s *Set) Unusable() (errs []error) {
	if s.fallback != nil {
		return s.problems
	}
	for _, f := range s.files {
		if f.Err != nil && !f.lacksExtension() { // such a file may be a note
			errs = append(errs, f.problem())
		}
	}
	slices.SortFunc(errs, func(a, b error) int { return strings.Compare(a.Error(), b.Error()) })
	return errs
}

// For returns the settings for a route of a site, or nil. The site must come from Split.
func (s *Set) For(host, path string) *File {
	return cmp.Or(s.nearest(host, path), s.nearest(wildcardOf(host), path), s.fallback)
}

// Unused returns the paths of the files of settings that apply to no route, sorted.
func (s *Set) Unused(table *route.Table) (paths []string) {
	used := s.used(table)
	for _, f := range s.files {
		if used[f.Path] == nil && !f.lacksExtension() {
			paths = append(paths, f.Path)
		}
	}
	slices.Sort(paths)
	return paths
}

// used returns the files that apply to some route, by path. A nil table has no routes.
func (s *Set) used(table *route.Table) map[string]*File {
	if len(s.files) == 0 || table == nil {
		return nil
	}
	used := map[string]*File{}
	for _, site := range s.Split(table.Sites()) {
		for _, r := range site.Routes {
			if f := s.For(site.Host, r.Path); f != nil {
				used[f.Path] = f
			}
		}
	}
	return used
}

// drops reports whether a file of an earlier set is missing from s, has become empty, or has lost its extension.
// A file that closes its URLs counts like any other, because it may be a login that a user is fixing.
func (s *Set) drops(earlier *Set) bool {
	for pattern, old := range earlier.files {
		if old.isEmpty() {
			continue
		}
		f := s.files[pattern]
		if f == nil || f.isEmpty() {
			return true
		}
		if f.lacksExtension() && !old.lacksExtension() {
			return true
		}
	}
	return false
}

func (s *Set) nearest(host, path string) *File {
	for {
		if f := s.files[route.Pattern{Host: host, Path: path}]; f != nil || path == "" {
			return f
		}
		path = path[:max(0, strings.LastIndexByte(path, '/'))]
	}
}

func wildcardOf(host string) string {
	_, domain, _ := strings.Cut(host, ".")
	return "*." + domain
}

// Split returns sites in which all URLs of a route have the same settings. If a file covers only a part of
// a route, that part gets a copy of the route. Every URL leads to the same app as before.
func (s *Set) Split(sites []route.Site) []route.Site {
	if len(s.files) == 0 {
		return sites
	}
	routes := map[string][]route.Route{}
	for _, site := range sites {
		routes[site.Host] = site.Routes
	}
	paths := map[string][]string{}
	for p := range s.files {
		paths[p.Host] = append(paths[p.Host], p.Path)
		if inherited := routes[wildcardOf(p.Host)]; routes[p.Host] == nil && inherited != nil {
			routes[p.Host] = inherited
		}
	}
	out := make([]route.Site, 0, len(routes))
	for _, host := range slices.Sorted(maps.Keys(routes)) {
		out = append(out, route.Site{Host: host, Routes: splitAt(routes[host], slices.Concat(paths[host], paths[wildcardOf(host)]))})
	}
	return out
}

func splitAt(routes []route.Route, paths []string) []route.Route {
	out := slices.Clone(routes)
	slices.Sort(paths)
	for _, path := range slices.Compact(paths) {
		i := slices.IndexFunc(routes, func(r route.Route) bool { return strings.HasPrefix(path+"/", r.Path+"/") })
		if i >= 0 && routes[i].Path != path {
			part := routes[i]
			part.Path = path
			out = append(out, part)
		}
	}
	slices.SortStableFunc(out, func(a, b route.Route) int { return len(b.Path) - len(a.Path) })
	return out
}
