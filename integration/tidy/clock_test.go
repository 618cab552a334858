package tidy

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// longSuite matches the build constraint of a suite that runs in `make verify` and not in CI.
var longSuite = regexp.MustCompile(`^//go:build (browser|clients|deploy|emulated|faults|hostile|keycloak|mirror|sabotage|skew|soak|storage)\b`)

// A test that CI runs may sleep or measure elapsed time only inside a synctest bubble, where time
// is virtual. Outside one, a generous deadline may turn a hang into a failure, and that is all.
func TestTestsDoNotDependOnTheWallClock(t *testing.T) {
	files := token.NewFileSet()
	packages := map[string]functions{}
	for _, s := range sources(t) {
		if !s.test {
			continue
		}
		file, err := parser.ParseFile(files, filepath.Join(root, s.folder, s.name), nil, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		if len(file.Comments) > 0 && longSuite.MatchString(file.Comments[0].List[0].Text) {
			continue
		}
		name := path.Join(s.folder, file.Name.Name)
		if packages[name] == nil {
			packages[name] = functions{}
		}
		packages[name].add(file)
	}
	for _, fs := range packages {
		for f := range fs.outsideBubbles() {
			ast.Inspect(f, func(n ast.Node) bool {
				switch callee(n) {
				case "t.Logf":
					return false // a duration may be reported
				case "time.Sleep", "time.Since", "time.Until", "retry.Sleep", "retry.SleepOrWake":
					t.Errorf("%s: %s outside a synctest bubble", files.Position(n.Pos()), callee(n))
				}
				return true
			})
		}
	}
}

// functions are the functions and methods of one package's tests, by name.
type functions map[string][]*ast.FuncDecl

func (fs functions) add(file *ast.File) {
	for _, d := range file.Decls {
		if f, ok := d.(*ast.FuncDecl); ok {
			fs[f.Name.Name] = append(fs[f.Name.Name], f)
		}
	}
}

// outsideBubbles returns the functions that only tests without a synctest bubble use.
func (fs functions) outsideBubbles() map[*ast.FuncDecl]bool {
	outside, inside := map[*ast.FuncDecl]bool{}, map[*ast.FuncDecl]bool{}
	for name, tests := range fs {
		if !strings.HasPrefix(name, "Test") && !strings.HasPrefix(name, "Fuzz") {
			continue
		}
		used := map[*ast.FuncDecl]bool{}
		side := outside
		if fs.visit(tests[0], used) {
			side = inside
		}
		for f := range used {
			side[f] = true
		}
	}
	for f := range inside {
		delete(outside, f)
	}
	return outside
}

// visit adds f and every function that it names, directly or not, to used. It reports whether one
// of them starts a bubble.
func (fs functions) visit(f *ast.FuncDecl, used map[*ast.FuncDecl]bool) (bubble bool) {
	if used[f] {
		return false
	}
	used[f] = true
	ast.Inspect(f, func(n ast.Node) bool {
		bubble = bubble || callee(n) == "synctest.Test"
		if name, ok := n.(*ast.Ident); ok {
			for _, g := range fs[name.Name] {
				bubble = fs.visit(g, used) || bubble
			}
		}
		return true
	})
	return bubble
}

// callee is "x.F" if n is a call x.F(...), and empty otherwise.
func callee(n ast.Node) string {
	if call, ok := n.(*ast.CallExpr); ok {
		if selector, ok := call.Fun.(*ast.SelectorExpr); ok {
			if x, ok := selector.X.(*ast.Ident); ok {
				return x.Name + "." + selector.Sel.Name
			}
		}
	}
	return ""
}
