package internal

import (
	"go/ast"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
)

// pure lists the packages whose behaviour depends on their arguments alone:
// the proof of containment runs on them. A name that does not exist fails, so
// that a core which moves does not slip out.
var pure = []string{
	"internal/engine/hlc",
	"internal/engine/record",
	"internal/engine/schema",
	"internal/engine/schema/schemarecord",
	"internal/engine/schema/schemaplan",
	"internal/engine/sqltext",
	"internal/host/varint",
	"internal/host/terminal/printable",
	"internal/fleet",
	"internal/fleet/appreport/brake",
	"internal/fleet/claim",
	"internal/fleet/claim/watchbundle",
	"internal/fleet/endpoint",
	"internal/fleet/endpoint/order",
	"internal/fleet/evidence",
	"internal/fleet/instant",
	"internal/fleet/appreport",
	"internal/fleet/coverage",
	"internal/fleet/release",
	"internal/fleet/route",
	"internal/fleet/trait",
	"internal/fleet/certexpiry",
	"internal/fleet/alarm",
	"internal/fleet/app/requestcount",
	"internal/engine/replication",
	"region/handover",
	"region/report",
	"region/internal/nodes/clock/drift",
	"global/directory",
	"internal/fleet/patience",
	"router/content",
	"router/follow",
	"router/watch/gate",
	"router/catalog/trial",
	"router/directory",
	"router/watch/hub",
	"router/watch/packed",
	"router/plan",
	"router/watch",
	"router/catalog/core",
	"router/catalog/internal/probe",
}

// seams are packages of which a core uses the interfaces and the data alone.
var seams = []string{"internal/engine/store"}

// impure imports bring goroutines, clocks, randomness, I/O or logs.
var impure = []string{
	"os", "io/fs", "net", "net/http", "context", "sync", "sync/atomic", "log", "log/slog", "math/rand", "math/rand/v2",
	"crypto/rand", "database/sql", "os/exec", "syscall", "runtime", "testing/synctest", "google.golang.org/grpc",
}

var clockFuncs = []string{"Now", "Since", "Until", "Sleep", "After", "AfterFunc", "NewTimer", "NewTicker", "Tick"}

func TestPureCoresStayPure(t *testing.T) {
	pkgs := packages(t)
	for _, path := range pure {
		i := slices.IndexFunc(pkgs, func(p pkg) bool { return p.path() == path })
		if i < 0 {
			t.Errorf("%s is listed as pure and does not exist", path)
			continue
		}
		t.Run(path, func(t *testing.T) { checkPure(t, pkgs[i]) })
	}
}

func checkPure(t *testing.T, p pkg) {
	for _, imp := range p.Imports {
		if slices.Contains(impure, imp) {
			t.Errorf("imports %s", imp)
		}
	}
	for _, imp := range p.imports() {
		if !slices.Contains(pure, imp) && !slices.Contains(seams, imp) && !within(imp, "proto") {
			t.Errorf("imports %s, which is not pure", imp)
		}
	}
	fset, files := p.files(t)
	info := typeCheck(t, p, fset, files)
	for _, f := range files {
		orderless := map[int]bool{} // lines that say that their order does not matter
		for _, c := range f.Comments {
			if strings.HasPrefix(c.Text(), "in any order") {
				orderless[fset.Position(c.Pos()).Line] = true
			}
		}
		ast.Inspect(f, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.GoStmt:
				t.Errorf("%v: go statement", fset.Position(n.Pos()))
			case *ast.ChanType:
				t.Errorf("%v: channel", fset.Position(n.Pos()))
			case *ast.SelectorExpr:
				if isPkg(n, "time") && slices.Contains(clockFuncs, n.Sel.Name) {
					t.Errorf("%v: time.%s", fset.Position(n.Pos()), n.Sel.Name)
				}
			case *ast.RangeStmt:
				if tv, ok := info.Types[n.X]; ok {
					if _, isMap := tv.Type.Underlying().(*types.Map); isMap && !orderless[fset.Position(n.Pos()).Line] {
						t.Errorf("%v: ranges over a map, whose order is not fixed; if that changes nothing, end the line with // in any order", fset.Position(n.Pos()))
					}
				}
			}
			return true
		})
	}
}

// exported finds the compiled interface of the pure packages, of the libraries, and of all
// that they depend on.
func exported(t *testing.T) func(path string) (io.ReadCloser, error) {
	t.Helper()
	files, err := exports()
	if err != nil {
		t.Fatalf("go list -export: %v", err)
	}
	return func(path string) (io.ReadCloser, error) { return os.Open(files[path]) }
}

var exports = sync.OnceValues(func() (map[string]string, error) {
	args := []string{"list", "-export", "-deps", "-f", "{{.ImportPath}} {{.Export}}"}
	for _, path := range slices.Concat(pure, libraries) {
		args = append(args, module+"/"+path)
	}
	out, err := exec.Command("go", args...).Output()
	if err != nil {
		return nil, err
	}
	files := map[string]string{}
	for line := range strings.Lines(string(out)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		files[path] = file
	}
	return files, nil
})

func typeCheck(t *testing.T, p pkg, fset *token.FileSet, files []*ast.File) *types.Info {
	t.Helper()
	info := &types.Info{Types: map[ast.Expr]types.TypeAndValue{}}
	conf := types.Config{Importer: importer.ForCompiler(fset, "gc", exported(t))}
	if _, err := conf.Check(p.ImportPath, fset, files, info); err != nil {
		t.Fatalf("type check: %v", err)
	}
	return info
}
