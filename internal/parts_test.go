package internal

import (
	"go/ast"
	"testing"
)

// wholes names, for each tier, the type that builds, wires, runs and closes its parts.
var wholes = map[string]string{"region": "Node", "global": "Node", "router": "Router"}

// A part that points back at the whole can reach every other part, so nobody can tell what
// it needs. Parts get values, funcs and small interfaces instead.
func TestNoPartPointsBackAtTheWhole(t *testing.T) {
	checked := 0
	for _, p := range packages(t) {
		whole, ok := wholes[p.path()]
		if !ok {
			continue
		}
		checked++
		fset, files := p.files(t)
		for _, f := range files {
			for _, decl := range f.Decls {
				for _, use := range backPointers(decl, whole) {
					t.Errorf("%v: give the part what it needs, not the whole %s", fset.Position(use.Pos()), whole)
				}
			}
		}
	}
	if checked != len(wholes) {
		t.Errorf("found %d of the packages %v", checked, wholes)
	}
}

// backPointers returns the places where a declaration gives the whole away. A type, a
// variable or a parameter may not mention it. Its methods may use their receiver only to
// select from it, which also keeps it out of interfaces.
func backPointers(decl ast.Decl, whole string) []*ast.Ident {
	fn, ok := decl.(*ast.FuncDecl)
	if !ok {
		return uses(decl, whole)
	}
	out := uses(fn.Type.Params, whole)
	if fn.Recv != nil && len(uses(fn.Recv, whole)) > 0 {
		for _, receiver := range fn.Recv.List[0].Names {
			out = append(out, uses(fn.Body, receiver.Name)...)
		}
	}
	return out
}

// uses returns where a name is used as a whole: not before or after a dot, and not as the
// name of a field, of a key or of a new type.
func uses(root ast.Node, name string) (out []*ast.Ident) {
	skip := map[ast.Node]bool{}
	ast.Inspect(root, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.SelectorExpr:
			skip[node.X], skip[node.Sel] = true, true
		case *ast.KeyValueExpr:
			skip[node.Key] = true
		case *ast.TypeSpec:
			skip[node.Name] = true
		case *ast.Field:
			for _, field := range node.Names {
				skip[field] = true
			}
		case *ast.Ident:
			if node.Name == name && !skip[node] {
				out = append(out, node)
			}
		}
		return true
	})
	return out
}
