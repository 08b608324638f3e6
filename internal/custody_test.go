package internal

import (
	"fmt"
	"go/ast"
	"slices"
	"testing"
)

// opens lists the functions that open databases, each with the copy of SQLite
// that it does so with. There is one for files of each; the other
// belongs to a benchmark.
var opens = []string{
	"internal/engine/store/dbfile.OpenDSN Cgo",
	"internal/lab/plainsqlite.Open Cgo",
	"internal/engine/checkpoint/writer.openDatabase Modernc",
}

// Two copies of SQLite on one file in one process corrupt it, so whoever opens
// one takes the custody of the process first.
func TestDatabasesAreOpenedInCustodyOnly(t *testing.T) {
	litestream := "github.com/benbjohnson/litestream"
	var found []string
	for _, p := range packages(t) {
		if slices.Contains(p.Imports, litestream) && p.path() != "internal/engine/checkpoint/writer" {
			t.Errorf("%s imports Litestream, which opens databases with an SQLite of its own: only internal/engine/checkpoint/writer may", p.path())
		}
		_, files := p.files(t)
		for _, f := range files {
			for _, d := range f.Decls {
				fn, ok := d.(*ast.FuncDecl)
				if !ok || !opensDatabase(fn) {
					continue
				}
				engine := takes(fn)
				if engine == "" {
					t.Errorf("%s.%s opens a database without onesqlite.Take", p.path(), fn.Name.Name)
				}
				found = append(found, fmt.Sprintf("%s.%s %s", p.path(), fn.Name.Name, engine))
			}
		}
	}
	slices.Sort(found)
	want := slices.Sorted(slices.Values(opens))
	if !slices.Equal(found, want) {
		t.Errorf("databases are opened by\n%q, want\n%q", found, want)
	}
}

// opensDatabase reports whether fn makes a connection of the driver, or hands
// Litestream a file.
func opensDatabase(fn *ast.FuncDecl) (yes bool) {
	ast.Inspect(fn, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.SelectorExpr:
			yes = yes || isPkg(n, "sqlite3") && n.Sel.Name == "SQLiteDriver" ||
				isPkg(n, "litestream") && (n.Sel.Name == "NewDB" || n.Sel.Name == "NewRestoreOptions") ||
				isPkg(n, "sql") && (n.Sel.Name == "Open" || n.Sel.Name == "OpenDB")
		}
		return true
	})
	return yes
}

// takes names the engine that fn takes the custody for.
func takes(fn *ast.FuncDecl) (engine string) {
	ast.Inspect(fn, func(n ast.Node) bool {
		call, ok := n.(*ast.CallExpr)
		if !ok || len(call.Args) != 1 {
			return true
		}
		f, ok1 := call.Fun.(*ast.SelectorExpr)
		arg, ok2 := call.Args[0].(*ast.SelectorExpr)
		if ok1 && ok2 && isPkg(f, "onesqlite") && f.Sel.Name == "Take" && isPkg(arg, "onesqlite") {
			engine = arg.Sel.Name
		}
		return true
	})
	return engine
}
