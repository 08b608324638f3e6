package internal

import (
	"go/ast"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The comment of each importable package of the tiers has one of these lines.
const (
	supportedLine   = "The exported API of this package stays backward compatible."
	unsupportedLine = "This package is not a supported API: any release may change it."
)

// importable returns the packages of the tiers whose code other modules can import.
func importable(t *testing.T) (paths []string) {
	for _, p := range packages(t) {
		if anyWithin(p.path(), "region", "global", "router") && !strings.Contains(p.path()+"/", "/internal/") && p.hasCode(t) {
			paths = append(paths, p.path())
		}
	}
	return paths
}

func TestImportablePackagesSayWhetherTheyAreSupported(t *testing.T) {
	for _, path := range importable(t) {
		want := unsupportedLine
		if slices.Contains(libraries, path) {
			want = supportedLine
		}
		_, files := find(t, path).files(t)
		if !slices.ContainsFunc(files, func(f *ast.File) bool { return strings.Contains(f.Doc.Text(), "\n"+want+"\n") }) {
			t.Errorf("the package comment of %s lacks the line: %s", path, want)
		}
	}
}

// testdata/unsupported.txt lists the importable packages that are not libraries. A package belongs
// there only if code outside its tier needs it.
func TestNewPackagesAreInternal(t *testing.T) {
	text, err := os.ReadFile("testdata/unsupported.txt")
	if err != nil {
		t.Fatal(err)
	}
	listed := strings.Fields(string(text))
	current := importable(t)
	for _, path := range current {
		if !slices.Contains(listed, path) && !slices.Contains(libraries, path) {
			t.Errorf("users can import the new package %s: move it below a folder named internal, "+
				"or list it in testdata/unsupported.txt if code outside its tier needs it", path)
		}
	}
	for _, path := range listed {
		if !slices.Contains(current, path) {
			t.Errorf("%s is gone: remove it from testdata/unsupported.txt", path)
		}
	}
}

// Users copy the examples and the code of the guides.
func TestExamplesImportOnlySupportedPackages(t *testing.T) {
	check := func(where, path string) {
		if !slices.Contains(libraries, path) && !within(path, "proto") {
			t.Errorf("%s imports %s, which is not a supported API", where, path)
		}
	}
	for _, p := range packages(t) {
		if within(p.path(), "deploy/examples") {
			for _, path := range p.imports() {
				check(p.path(), path)
			}
		}
	}
	quoted := regexp.MustCompile(`"` + regexp.QuoteMeta(module) + `/([^"]+)"`)
	for page, text := range manual(t) {
		for _, m := range quoted.FindAllStringSubmatch(text, -1) {
			check(page, m[1])
		}
	}
}
