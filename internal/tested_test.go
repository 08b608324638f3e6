package internal

import (
	"maps"
	"path/filepath"
	"testing"
)

// untested lists the packages of the product that need no test of their own, and why.
var untested = map[string]string{
	"internal/engine/mesh":          "an interface and its types; its implementations are tested",
	"internal/host/terminal/screen": "calls of the terminal; the test of top runs them in a pseudo-terminal",
	"internal/serve/finding":        "copies the engine's problems into findings, and has no rule of its own",
}

// A test in the package's folder tells whoever changes it, within seconds, that a rule broke.
func TestPackagesAreTestedWhereTheyAre(t *testing.T) {
	left := maps.Clone(untested)
	for _, p := range packages(t) {
		if anyWithin(p.path(), "cmd", "deploy", "internal/dev", "internal/lab", "internal/testkit", "proto") || !p.hasCode(t) {
			continue
		}
		tests, _ := filepath.Glob(filepath.Join(p.Dir, "*_test.go"))
		switch {
		case len(tests) > 0:
		case untested[p.path()] == "":
			t.Errorf("%s has no test in its folder", p.path())
		default:
			delete(left, p.path())
		}
	}
	for path := range left {
		t.Errorf("%s is listed as untested, and is tested or gone", path)
	}
}
