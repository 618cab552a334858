//go:build !race

package config_test

import (
	"bytes"
	"encoding/json"
	"go/ast"
	"go/constant"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
)

// program is the type-checked production source of a package and of all our packages below it.
type program struct {
	fset     *token.FileSet
	info     *types.Info
	packages map[string]*types.Package
	others   types.Importer
	files    map[*ast.File]string // to import paths
	parent   map[ast.Node]ast.Node
	// sources holds the expressions that a parameter or a range variable may take its value from.
	sources    map[types.Object][]ast.Expr
	fieldsRead map[types.Object]bool
	reachable  map[*ast.FuncDecl]bool
}

func (p *program) Import(path string) (*types.Package, error) {
	if ours := p.packages[path]; ours != nil {
		return ours, nil
	}
	return p.others.Import(path)
}

func loadProgram(t *testing.T, root string) *program {
	t.Helper()
	list := exec.Command("go", "list", "-export", "-deps", "-json=ImportPath,Dir,GoFiles,Export,Module", root)
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	p := &program{
		fset: token.NewFileSet(), packages: map[string]*types.Package{}, files: map[*ast.File]string{},
		parent: map[ast.Node]ast.Node{}, sources: map[types.Object][]ast.Expr{}, fieldsRead: map[types.Object]bool{},
		info: &types.Info{
			Types: map[ast.Expr]types.TypeAndValue{}, Defs: map[*ast.Ident]types.Object{},
			Uses: map[*ast.Ident]types.Object{},
		},
	}
	exports := map[string]string{}
	p.others = importer.ForCompiler(p.fset, "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) })
	for dec := json.NewDecoder(bytes.NewReader(out)); dec.More(); { // dependencies come first
		var pkg struct {
			ImportPath, Dir, Export string
			GoFiles                 []string
			Module                  struct{ Main bool }
		}
		if err := dec.Decode(&pkg); err != nil {
			t.Fatal(err)
		}
		if exports[pkg.ImportPath] = pkg.Export; pkg.Module.Main {
			p.check(t, pkg.ImportPath, pkg.Dir, pkg.GoFiles)
		}
	}
	p.walk(p.index)
	p.findReachable(root)
	return p
}

func (p *program) check(t *testing.T, path, dir string, names []string) {
	t.Helper()
	var files []*ast.File
	for _, name := range names {
		f, err := parser.ParseFile(p.fset, filepath.Join(dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		files, p.files[f] = append(files, f), path
		ast.PreorderStack(f, nil, func(n ast.Node, stack []ast.Node) bool {
			if len(stack) > 0 {
				p.parent[n] = stack[len(stack)-1]
			}
			return true
		})
	}
	var err error
	if p.packages[path], err = (&types.Config{Importer: p}).Check(path, p.fset, files, p.info); err != nil {
		t.Fatal(err)
	}
}

func (p *program) walk(visit func(ast.Node)) {
	for f := range p.files {
		for n := range ast.Preorder(f) {
			visit(n)
		}
	}
}

// object is what an identifier or a selector names; nil for other expressions.
func (p *program) object(e ast.Expr) types.Object {
	switch e := e.(type) {
	case *ast.Ident:
		return p.info.ObjectOf(e)
	case *ast.SelectorExpr:
		return p.info.ObjectOf(e.Sel)
	}
	return nil
}

// assigned tells whether e stands on the left of an assignment.
func (p *program) assigned(e ast.Expr) bool {
	a, ok := p.parent[e].(*ast.AssignStmt)
	return ok && slices.Contains(a.Lhs, e)
}

// index fills sources and fieldsRead.
func (p *program) index(n ast.Node) {
	switch n := n.(type) {
	case *ast.CallExpr:
		if signature, ok := p.info.TypeOf(n.Fun).(*types.Signature); ok {
			for i, arg := range n.Args[:min(len(n.Args), signature.Params().Len())] {
				p.sources[signature.Params().At(i)] = append(p.sources[signature.Params().At(i)], arg)
			}
		}
	case *ast.RangeStmt:
		list, _ := n.X.(*ast.CompositeLit)
		for i := 0; list != nil && i < len(list.Elts); i++ {
			variable, source := p.object(n.Value), list.Elts[i]
			if pair, ok := source.(*ast.KeyValueExpr); ok {
				variable, source = p.object(n.Key), pair.Key
			}
			if variable != nil {
				p.sources[variable] = append(p.sources[variable], source)
			}
		}
	case *ast.SelectorExpr:
		if v, ok := p.object(n).(*types.Var); ok && v.IsField() && !p.assigned(n) {
			p.fieldsRead[v.Origin()] = true
		}
	}
}

// findReachable marks the functions that the root package's exported functions, or package-level
// variables, lead to. A call through an interface leads to every method of that name.
func (p *program) findReachable(root string) {
	declared, methods := map[types.Object]*ast.FuncDecl{}, map[string][]*ast.FuncDecl{}
	var queue []ast.Node
	p.reachable = map[*ast.FuncDecl]bool{}
	reach := func(f *ast.FuncDecl) {
		if f != nil && !p.reachable[f] {
			p.reachable[f], queue = true, append(queue, f)
		}
	}
	for file, path := range p.files {
		for _, decl := range file.Decls {
			f, ok := decl.(*ast.FuncDecl)
			if !ok {
				queue = append(queue, decl)
				continue
			}
			if declared[p.object(f.Name)] = f; f.Recv != nil {
				methods[f.Name.Name] = append(methods[f.Name.Name], f)
			}
			if path == root && f.Name.IsExported() || f.Name.Name == "init" {
				reach(f)
			}
		}
	}
	for i := 0; i < len(queue); i++ {
		for n := range ast.Preorder(queue[i]) {
			id, _ := n.(*ast.Ident)
			f, ok := p.info.Uses[id].(*types.Func)
			if !ok {
				continue
			}
			reach(declared[f.Origin()])
			if recv := f.Signature().Recv(); recv != nil && types.IsInterface(recv.Type()) {
				for _, m := range methods[f.Name()] {
					reach(m)
				}
			}
		}
	}
}

// configRead is a place that names a config in order to get its value.
type configRead struct {
	name   string
	pkg    string
	at     token.Position
	typed  bool // through config.Values; otherwise from a plain map, which holds only one layer
	wasted bool // the code is dead, or the value is dropped or put in a field that is never read
}

// configReads finds the calls of the typed readers of config.Values, and lookups in maps of strings.
func (p *program) configReads(t *testing.T) (reads []configRead) {
	p.walk(func(n ast.Node) {
		name, typed := p.nameRead(n)
		if name == nil {
			return
		}
		constants, complete := p.constants(name, map[types.Object]bool{})
		if typed && !complete && p.packageOf(n) != "ottla/protocol/config" {
			t.Errorf("%s reads a config whose name is computed: use a constant", p.fset.Position(n.Pos()))
		}
		for _, c := range constants {
			reads = append(reads, configRead{
				name: constant.StringVal(p.info.Types[c].Value), pkg: p.packageOf(c), at: p.fset.Position(c.Pos()),
				typed: typed, wasted: p.wasted(n) || p.wasted(c),
			})
		}
	})
	return reads
}

// nameRead is the expression for the name of the config that n reads; nil if it reads none.
func (p *program) nameRead(n ast.Node) (name ast.Expr, typed bool) {
	switch n := n.(type) {
	case *ast.CallExpr:
		f, ok := p.object(n.Fun).(*types.Func)
		if ok && slices.Contains([]string{"Int", "Millis", "Float", "Bool", "String", "List"}, f.Name()) &&
			f.FullName() == "(ottla/protocol/config.Values)."+f.Name() {
			return n.Args[0], true
		}
		if of := p.info.TypeOf(n.Fun); of != nil && len(n.Args) == 1 && isLookup(of) {
			return n.Args[0], false
		}
	case *ast.IndexExpr:
		if of := p.info.TypeOf(n.X); of != nil && of.Underlying().String() == "map[string]string" && !p.assigned(n) {
			return n.Index, false
		}
	}
	return nil, false
}

// isLookup tells whether a type is that of a listener's lookup of static settings.
func isLookup(t types.Type) bool {
	f, ok := t.Underlying().(*types.Signature)
	return ok && f.Params().Len() == 1 && f.Params().At(0).Type().String() == "string" && f.Results().Len() == 2 &&
		f.Results().At(0).Type().String() == "string" && f.Results().At(1).Type().String() == "bool"
}

// constants follows e back to the string constants that it may be, and tells whether that is all.
func (p *program) constants(e ast.Expr, seen map[types.Object]bool) (found []ast.Expr, complete bool) {
	if value := p.info.Types[e].Value; value != nil && value.Kind() == constant.String {
		return []ast.Expr{e}, true
	}
	variable := p.object(e)
	if seen[variable] {
		return nil, true
	}
	seen[variable], complete = true, len(p.sources[variable]) > 0
	for _, source := range p.sources[variable] {
		more, all := p.constants(source, seen)
		found, complete = append(found, more...), complete && all
	}
	return found, complete
}

func (p *program) packageOf(n ast.Node) string {
	for p.parent[n] != nil {
		n = p.parent[n]
	}
	return p.files[n.(*ast.File)]
}

// wasted tells whether the value of the expression around n goes nowhere.
func (p *program) wasted(n ast.Node) bool {
	inStatement := true
	for child, n := n, p.parent[n]; n != nil; child, n = n, p.parent[n] {
		var target ast.Expr
		switch n := n.(type) {
		case *ast.FuncDecl:
			return !p.reachable[n]
		case *ast.KeyValueExpr:
			target = n.Key
		case *ast.AssignStmt:
			if i := slices.IndexFunc(n.Rhs, func(e ast.Expr) bool { return e == child }); len(n.Lhs) == len(n.Rhs) && i >= 0 {
				target = n.Lhs[i]
			}
		case *ast.ExprStmt:
			if name, _ := p.nameRead(n.X); name != nil && inStatement {
				return true
			}
		}
		if id, ok := target.(*ast.Ident); ok && id.Name == "_" && inStatement {
			return true
		}
		if v, ok := p.object(target).(*types.Var); ok && v.IsField() && !p.fieldsRead[v.Origin()] && inStatement {
			return true
		}
		if _, ok := n.(ast.Stmt); ok {
			inStatement = false
		}
	}
	return false
}
