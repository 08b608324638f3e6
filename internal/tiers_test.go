package internal

import (
	"go/ast"
	"go/build/constraint"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
)

// testFile is a file of tests, with any build tag.
type testFile struct {
	path  string
	tag   string   // its whole build constraint; empty if it has none
	tests []string // the names of its Test functions
	skips []token.Position
}

var readTestFiles = sync.OnceValues(func() (all []testFile, err error) {
	err = filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && path != root && (d.Name()[0] == '.' || d.Name() == "testdata" || d.Name() == "node_modules") {
			return filepath.SkipDir
		}
		if !strings.HasSuffix(path, "_test.go") {
			return nil
		}
		source, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		f, err := parseTestFile(path, string(source))
		all = append(all, f)
		return err
	})
	return all, err
})

func testFiles(t *testing.T) []testFile {
	t.Helper()
	all, err := readTestFiles()
	if err != nil || len(all) == 0 {
		t.Fatalf("found %d test files: %v", len(all), err)
	}
	return all
}

func parseTestFile(path, source string) (testFile, error) {
	f := testFile{path: path}
	fset := token.NewFileSet()
	syntax, err := parser.ParseFile(fset, path, source, parser.SkipObjectResolution)
	if err != nil {
		return f, err
	}
	for line := range strings.Lines(source[:fset.Position(syntax.Package).Offset]) {
		if constraint.IsGoBuild(line) {
			f.tag = strings.TrimSpace(strings.TrimPrefix(line, "//go:build"))
		}
	}
	for _, decl := range syntax.Decls {
		fn, ok := decl.(*ast.FuncDecl)
		if !ok || strings.HasPrefix(fn.Name.Name, "Benchmark") || strings.HasPrefix(fn.Name.Name, "Fuzz") { // these skip bad input
			continue
		}
		if fn.Recv == nil && strings.HasPrefix(fn.Name.Name, "Test") {
			f.tests = append(f.tests, fn.Name.Name)
		}
		for _, pos := range skipsIn(fn) {
			f.skips = append(f.skips, fset.Position(pos))
		}
	}
	return f, nil
}

// skipsIn finds the calls of Skip. It allows those that depend on -short, which only the race
// detector's run sets, or on -cover.
func skipsIn(fn *ast.FuncDecl) (skips []token.Pos) {
	ast.Inspect(fn, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.IfStmt:
			return calls(n.Cond, "Short", "CoverMode") == nil
		case *ast.ExprStmt:
			if call, ok := n.X.(*ast.CallExpr); ok {
				skips = append(skips, calls(call.Fun, "Skip", "Skipf", "SkipNow")...)
			}
		}
		return true
	})
	return skips
}

// calls returns where an expression selects one of the names, outside function literals.
func calls(expr ast.Expr, names ...string) (at []token.Pos) {
	ast.Inspect(expr, func(n ast.Node) bool {
		if sel, ok := n.(*ast.SelectorExpr); ok && slices.Contains(names, sel.Sel.Name) {
			at = append(at, sel.Pos())
		}
		_, literal := n.(*ast.FuncLit)
		return !literal
	})
	return at
}

// The Makefile runs the files of each tag. A file with any other constraint would never run.
func TestEveryTestIsInOneTier(t *testing.T) {
	tags := []string{"", "integration", "alone", "idle", "race", "!race"}
	for _, f := range testFiles(t) {
		if !slices.Contains(tags, f.tag) {
			t.Errorf("%s has the build constraint %q, want one of %q", f.path, f.tag, tags)
		}
	}
}

func TestNoTestSkipsItself(t *testing.T) {
	for _, f := range testFiles(t) {
		for _, at := range f.skips {
			t.Errorf("%v: a skipped test passes unseen: give the file a build tag, and fail with package need", at)
		}
	}
}

func TestASkipIsFoundUnlessAFlagAsksForIt(t *testing.T) {
	for source, want := range map[string]int{
		`package p; func TestA(t *testing.T) { if testing.Short() { t.Skip() } }`:                                 0,
		`package p; func TestA(t *testing.T) { t.Run("", func(t *testing.T) { if err != nil { t.Skipf("") } }) }`: 1,
	} {
		if f, err := parseTestFile("a_test.go", source); err != nil || len(f.skips) != want {
			t.Errorf("%d skips and %v, want %d, in:\n%s", len(f.skips), err, want, source)
		}
	}
}
