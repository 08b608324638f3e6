package internal

import (
	"go/ast"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// maxListed is the most packages that a reader can choose from at a glance.
const maxListed = 15

// subfolders returns, for each folder, the folders directly below it that lead to a package.
func subfolders(t *testing.T) map[string][]string {
	below := map[string][]string{}
	for _, p := range packages(t) {
		for dir := p.path(); dir != "."; dir = path.Dir(dir) {
			if parent := path.Dir(dir); !slices.Contains(below[parent], path.Base(dir)) {
				below[parent] = append(below[parent], path.Base(dir))
			}
		}
	}
	return below
}

func TestNoFolderListsTooManyPackages(t *testing.T) {
	for dir, names := range subfolders(t) {
		if len(names) > maxListed {
			t.Errorf("%s lists %d packages, want at most %d: group them by subject", dir, len(names), maxListed)
		}
	}
}

// The package comment of a group is its map. It also covers the group's folder internal.
func TestEachGroupNamesItsPackages(t *testing.T) {
	const leastInGroup = 3
	below := subfolders(t)
	for dir, names := range below {
		if dir == "." || within(dir, "proto") || strings.HasSuffix(dir, "/internal") {
			continue
		}
		names = slices.Concat(names, below[dir+"/internal"])
		names = slices.DeleteFunc(names, func(name string) bool { return name == "internal" })
		if len(names) < leastInGroup {
			continue
		}
		comment := commentOf(t, dir)
		for _, name := range names {
			if !regexp.MustCompile(`(?m)^\t.*\b` + name + `\b`).MatchString(comment) {
				t.Errorf("the package comment of %s needs a line for %s in its indented list", dir, name)
			}
		}
	}
}

// commentOf returns the package comment of a folder, or "" if the folder is no package.
func commentOf(t *testing.T, dir string) (comment string) {
	for _, p := range packages(t) {
		if p.path() == dir {
			_, files := p.files(t)
			for _, f := range files {
				comment += f.Doc.Text()
			}
		}
	}
	return comment
}

// twoEnds lists the packages that share a name, because they are the two ends of one protocol.
var twoEnds = [][]string{
	{"global/directory", "router/directory"},
	{"internal/ops/data/reseed", "region/reseed"},
	{"internal/ops/setup/join", "internal/serve/join"},
	{"region/watch", "router/watch"},
}

func TestPackagesHaveDifferentNames(t *testing.T) {
	paths := map[string][]string{}
	for _, p := range packages(t) {
		if p.Name != "main" {
			paths[p.Name] = append(paths[p.Name], p.path())
		}
	}
	for name, same := range paths {
		slices.Sort(same)
		if len(same) > 1 && !slices.ContainsFunc(twoEnds, func(ends []string) bool { return slices.Equal(ends, same) }) {
			t.Errorf("the packages %v share the name %s: rename one", same, name)
		}
	}
}

// hasCode reports whether p is more than a package comment.
func (p pkg) hasCode(t *testing.T) bool {
	t.Helper()
	_, files := p.files(t)
	return slices.ContainsFunc(files, func(f *ast.File) bool { return len(f.Decls) > 0 })
}
