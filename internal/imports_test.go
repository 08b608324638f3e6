package internal

import (
	"go/ast"
	"path/filepath"
	"slices"
	"testing"
)

// engine packages replicate rows and know no product noun.
var engine = []string{"internal/engine/hlc", "internal/engine/record", "internal/engine/schema", "internal/engine/replication", "internal/engine/store", "internal/dev/fault/link", "internal/lab/sim/kernel"}

func TestTiersNeverImportEachOther(t *testing.T) {
	tiers := []string{"region", "global", "router"}
	for _, p := range packages(t) {
		for _, tier := range tiers {
			if !within(p.path(), tier) {
				continue
			}
			for _, imp := range p.imports() {
				if anyWithin(imp, slices.DeleteFunc(slices.Clone(tiers), func(o string) bool { return o == tier })...) {
					t.Errorf("%s imports %s: tiers speak over proto and meet only in cmd/firebreak", p.path(), imp)
				}
			}
		}
	}
}

func TestLibrariesLinkNeitherCanariesNorAlarms(t *testing.T) {
	for _, server := range []string{"router/watch/gate", "internal/fleet/alarm"} {
		find(t, server) // a package that moves must not escape the rule
		for _, library := range libraries {
			if slices.Contains(find(t, library).Deps, module+"/"+server) {
				t.Errorf("%s depends on %s, which only servers need", library, server)
			}
		}
	}
}

// floors lists the folders from the ground up.
var floors = [][]string{
	{"proto"},
	{"internal/fleet"},
	{"internal/host"},
	{"internal/engine"},
	{"internal/serve"},
	{"region", "global", "router"},
	{"internal/client", "internal/corrosion"},
	{"internal/ops"},
	{"internal/dev"},
	{"internal/lab"},
	{"internal/testkit"},
	{"cmd", "deploy"},
}

func floorOf(path string) int {
	return slices.IndexFunc(floors, func(folders []string) bool { return anyWithin(path, folders...) })
}

func TestImportsGoDownOnly(t *testing.T) {
	for _, p := range packages(t) {
		floor := floorOf(p.path())
		if floor < 0 && p.path() != "internal" {
			t.Errorf("%s stands on no floor of the house", p.path())
		}
		for _, imp := range p.imports() {
			if floorOf(imp) > floor {
				t.Errorf("%s imports %s, which stands above it", p.path(), imp)
			}
		}
	}
}

// The simulator, the proofs and the helpers of tests would make the program larger, and users
// cannot run them.
func TestTheProgramLinksNeitherLabNorTestkit(t *testing.T) {
	for _, dep := range find(t, "cmd/firebreak").Deps {
		if anyWithin(dep, module+"/internal/lab", module+"/internal/testkit") {
			t.Errorf("the program depends on %s: move the code that it needs to internal/dev", dep)
		}
	}
}

func TestEngineKnowsNoProductNounAndFleetNoEngine(t *testing.T) {
	for _, p := range packages(t) {
		for _, imp := range p.imports() {
			if anyWithin(p.path(), engine...) && within(imp, "internal/fleet") {
				t.Errorf("%s imports %s: the engine knows no product noun", p.path(), imp)
			}
			if within(p.path(), "internal/fleet") && anyWithin(imp, engine...) {
				t.Errorf("%s imports %s: the product's rules know no engine", p.path(), imp)
			}
		}
	}
}

func TestOnlyTheStoreTouchesADatabase(t *testing.T) {
	drivers := []string{"github.com/mattn/go-sqlite3", "database/sql", "database/sql/driver", "modernc.org/sqlite"}
	for _, p := range packages(t) {
		if anyWithin(p.path(), "internal/engine/store/dbfile", "internal/engine/store/layout", "internal/engine/store/sqlite", "internal/lab/bench", "internal/lab/plainsqlite") { // benches measure plain SQLite, on files of their own
			continue
		}
		for _, imp := range p.Imports {
			if slices.Contains(drivers, imp) {
				t.Errorf("%s imports %s: one process owns a database file, through internal/engine/store/sqlite alone", p.path(), imp)
			}
		}
	}
}

func TestOnePackageLooksUpAccounts(t *testing.T) {
	for _, p := range packages(t) {
		if slices.Contains(p.Imports, "os/user") && !anyWithin(p.path(), "internal/host/system/account", "internal/lab", "internal/testkit") {
			t.Errorf("%s imports os/user, which misses the accounts of LDAP in a static program: use internal/host/system/account", p.path())
		}
	}
}

func TestProtoIsImportedByNoEnginePackage(t *testing.T) {
	for _, p := range packages(t) {
		if !anyWithin(p.path(), engine...) {
			continue
		}
		for _, imp := range p.imports() {
			if within(imp, "proto") {
				t.Errorf("%s imports %s: the engine's frames are its own", p.path(), imp)
			}
		}
	}
}

func TestOnlyCmdKnowsTheCommandLine(t *testing.T) {
	for _, p := range packages(t) {
		for _, imp := range p.Imports {
			if within(imp, "github.com/spf13") && !within(p.path(), "cmd") {
				t.Errorf("%s imports %s: flags and help belong in cmd", p.path(), imp)
			}
		}
	}
}

// A command parses flags, makes one call, and prints. Whatever asks several processes or retries is
// a procedure, and belongs below internal/ops.
func TestCommandsAreThin(t *testing.T) {
	for _, p := range packages(t) {
		if p.path() != "cmd/firebreak/internal/cli" {
			continue
		}
		fset, files := p.files(t)
		for _, f := range files {
			ast.Inspect(f, func(n ast.Node) bool {
				if n == nil {
					return false
				}
				at := fset.Position(n.Pos())
				sel, _ := n.(*ast.SelectorExpr)
				_, starts := n.(*ast.GoStmt)
				switch {
				case starts, sel != nil && (isPkg(sel, "errgroup") || isPkg(sel, "sync")):
					t.Errorf("%v: a command starts goroutines: move the procedure below internal/ops", at)
				case sel != nil && sel.Sel.Name == "format" && !slices.Contains(formatFiles, filepath.Base(at.Filename)):
					t.Errorf("%v: a command looks at the output format: use printer.print or printList", at)
				}
				return true
			})
		}
		return
	}
	t.Error("there is no package cmd/firebreak/internal/cli")
}

// formatFiles set the output format, or print by it.
var formatFiles = []string{"flags.go", "format.go", "output.go"}
