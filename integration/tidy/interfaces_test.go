package tidy

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// An interface that is found by assertion switches its feature off, without an error, when a signature changes. So the
// caller's interface has every method that it needs, and the compiler checks the implementation.
func TestNoInterfaceOfOursIsFoundByAssertion(t *testing.T) {
	positions := token.NewFileSet()
	files := map[*ast.File]string{} // with their directories
	for _, s := range sources(t) {
		if s.test || strings.HasPrefix(s.folder, "integration") {
			continue
		}
		file, err := parser.ParseFile(positions, filepath.Join(root, s.folder, s.name), nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		files[file] = s.folder
	}
	for _, found := range assertedInterfaces(files) {
		t.Errorf("%s: %s is found by assertion", positions.Position(found.Pos()), types.ExprString(found))
	}
}

func TestEachFormOfAssertionIsFound(t *testing.T) {
	const declarations = `package p; import other "ottla/p"; type I interface{ M() }; type S struct{}; `
	for code, want := range map[string]int{
		"var _ = x.(I)":                                   1,
		"var _ = x.(other.I)":                             1,
		"var _ = x.(interface{ M() })":                    1,
		"var _, _ = errors.AsType[I](x)":                  1,
		"func f() { switch x.(type) { case S, I: } }":     1,
		"var _, _, _ = x.(S), x.(*S), x.(io.Closer)":      0,
		"var _ = x.(interface{ Equal(crypto.Key) bool })": 0,
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "p.go", declarations+code, 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := assertedInterfaces(map[*ast.File]string{file: "p"}); len(got) != want {
			t.Errorf("%s: found %d, want %d", code, len(got), want)
		}
	}
}

// assertedInterfaces returns the asserted types that are interfaces of these files.
func assertedInterfaces(files map[*ast.File]string) (found []ast.Expr) {
	declared := map[string]bool{} // as DIRECTORY.NAME
	for file, directory := range files {
		for n := range ast.Preorder(file) {
			if spec, ok := n.(*ast.TypeSpec); ok && isOwnInterface(spec.Type) {
				declared[directory+"."+spec.Name.Name] = true
			}
		}
	}
	for file, directory := range files {
		for _, asserted := range assertedTypes(file) {
			name := directory + "." + types.ExprString(asserted)
			if qualified, ok := asserted.(*ast.SelectorExpr); ok {
				name = importedDirectory(file, types.ExprString(qualified.X)) + "." + qualified.Sel.Name
			}
			if declared[name] || isOwnInterface(asserted) {
				found = append(found, asserted)
			}
		}
	}
	return found
}

// isOwnInterface is false for the method Equal, which the standard library promises for its keys without naming a type.
func isOwnInterface(e ast.Expr) bool {
	_, isInterface := e.(*ast.InterfaceType)
	return isInterface && !strings.HasPrefix(types.ExprString(e), "interface{Equal(crypto.")
}

func assertedTypes(file *ast.File) (asserted []ast.Expr) {
	for n := range ast.Preorder(file) {
		switch n := n.(type) {
		case *ast.TypeAssertExpr:
			if n.Type != nil {
				asserted = append(asserted, n.Type)
			}
		case *ast.TypeSwitchStmt:
			for _, clause := range n.Body.List {
				asserted = append(asserted, clause.(*ast.CaseClause).List...)
			}
		case *ast.IndexExpr:
			if types.ExprString(n.X) == "errors.AsType" {
				asserted = append(asserted, n.Index)
			}
		}
	}
	return asserted
}

func importedDirectory(file *ast.File, name string) string {
	for _, spec := range file.Imports {
		imported, _ := strconv.Unquote(spec.Path.Value) // the parser has checked it
		if (spec.Name == nil && path.Base(imported) == name) || (spec.Name != nil && spec.Name.Name == name) {
			return strings.TrimPrefix(imported, "ottla/")
		}
	}
	return ""
}
