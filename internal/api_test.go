package internal

import (
	"go/importer"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// libraries are the packages that users import into their own programs.
var libraries = []string{"region/worker", "region/worker/check", "router/catalog", "router/resolver"}

// Users' programs must compile with every later release, also where nothing in this module
// calls a function. testdata/api.txt has all that their releases exported.
func TestLibrariesKeepTheirAPI(t *testing.T) {
	file := filepath.Join("testdata", "api.txt")
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	released := strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' })
	var current []string
	for _, path := range libraries {
		p, err := importer.ForCompiler(token.NewFileSet(), "gc", exported(t)).Import(module + "/" + path)
		if err != nil {
			t.Fatal(err)
		}
		current = append(current, api(p)...)
		checkNameable(t, p)
	}
	for _, line := range current {
		if strings.Contains(line, module) {
			t.Fatalf("a library shows a type of a package that is not supported: %s", line)
		}
	}
	if os.Getenv("REWRITE") != "" {
		released = slices.Compact(slices.Sorted(slices.Values(append(released, current...))))
		if err := os.WriteFile(file, []byte(strings.Join(released, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for _, line := range released {
		if !slices.Contains(current, line) {
			t.Errorf("this is gone or has changed, and users' programs need it: %s", line)
		}
	}
	for _, line := range current {
		if !slices.Contains(released, line) {
			t.Errorf("this is new: %s\nTo promise it for good, run: REWRITE=1 go test ./internal -run KeepTheirAPI", line)
		}
	}
}

// checkNameable fails if the API of p shows one of its unexported types, which users cannot name.
func checkNameable(t *testing.T, p *types.Package) {
	for _, line := range api(p) {
		_, kind, _ := strings.Cut(line, " ")
		for _, word := range qualifiedName.FindAllString(kind, -1) {
			if o, ok := p.Scope().Lookup(word).(*types.TypeName); ok && !o.Exported() {
				t.Errorf("a library shows its unexported type %s: %s", word, line)
			}
		}
	}
}

var qualifiedName = regexp.MustCompile(`[\w.]+`)

// api returns a line for each exported name, field and method of p.
func api(p *types.Package) (lines []string) {
	add := func(prefix string, o types.Object, kind string) {
		if o.Exported() {
			lines = append(lines, prefix+"."+o.Name()+" "+kind)
		}
	}
	for _, name := range p.Scope().Names() {
		o := p.Scope().Lookup(name)
		if _, isType := o.(*types.TypeName); !isType || !o.Exported() {
			add(p.Name(), o, spell(o.Type()))
			continue
		}
		owner := p.Name() + "." + name
		if s, ok := o.Type().Underlying().(*types.Struct); ok {
			add(p.Name(), o, "struct")
			for field := range s.Fields() {
				add(owner, field, spell(field.Type()))
			}
		} else {
			add(p.Name(), o, "type "+spell(o.Type().Underlying()))
		}
		for method := range types.NewMethodSet(types.NewPointer(o.Type())).Methods() {
			add(owner, method.Obj(), spell(method.Type()))
		}
	}
	return lines
}

// spell prints a type without what a caller cannot depend on: the names of parameters, and
// the package that defines a type which a library exports as an alias. A type of an
// unsupported package gets its full path.
func spell(t types.Type) string {
	if f, ok := t.(*types.Signature); ok {
		unnamed := func(vars *types.Tuple) *types.Tuple {
			var out []*types.Var
			for v := range vars.Variables() {
				out = append(out, types.NewParam(token.NoPos, nil, "", v.Type()))
			}
			return types.NewTuple(out...)
		}
		t = types.NewSignatureType(nil, nil, nil, unnamed(f.Params()), unnamed(f.Results()), f.Variadic())
	}
	text := types.TypeString(t, func(p *types.Package) string {
		switch path, ours := strings.CutPrefix(p.Path(), module+"/"); {
		case !ours, within(path, "proto"):
			return p.Name()
		case slices.Contains(libraries, path):
			return ""
		}
		return p.Path()
	})
	for _, alias := range []string{"Service", "HostNames"} { // in package catalog
		text = strings.ReplaceAll(text, module+"/internal/fleet/endpoint."+alias, alias)
	}
	return text
}
