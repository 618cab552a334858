//go:build api

package api

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

const (
	root = "../.."

	// The build cache has this tree's packages. Type-checking the released ones is cheaper than compiling them.
	compiled   = packages.NeedName | packages.NeedTypes
	fromSource = compiled | packages.NeedImports | packages.NeedDeps | packages.NeedSyntax
)

// releases are the commits whose programs must keep working, oldest first.
var releases = []string{"5ca6ea7", "3d1223e", "44850e5", "2202fd19", "3a787ce9"}

// documented are the packages that the manual shows. Of log/vfs it shows only NewMem.
var documented = []string{".", "./log/vfs", "./protocol/memnet"}

func TestReleasedAPIStillCompiles(t *testing.T) {
	after := load(t, root, compiled)
	for _, release := range releases {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			before := load(t, checkout(t, release), fromSource)
			for _, change := range breaks(before, after) {
				t.Errorf("incompatible with %s: %s", release, change)
			}
			t.Logf("compared %d packages", len(before))
		})
	}
}

func TestBreaksAreReportedAndAdditionsAreNot(t *testing.T) {
	const before = "func F(int) {}; type I interface{ M() }"
	for after, want := range map[string]int{
		before + "; func G() {}":                       0,
		"type I interface{ M() }":                      1,
		"func F(int, int) {}; type I interface{ M() }": 1,
		"func F(int) {}; type I interface{ M(); N() }": 1,
	} {
		if got := breaks(typeCheck(t, before), typeCheck(t, after)); len(got) != want {
			t.Errorf("%s: got %q, want %d breaks", after, got, want)
		}
	}
}

// breaks lists the changes that can stop a program from compiling.
func breaks(before, after []*types.Package) (messages []string) {
	report := apidiff.ModuleChanges(
		&apidiff.Module{Path: "ottla", Packages: before},
		&apidiff.Module{Path: "ottla", Packages: after},
	)
	for _, change := range report.Changes {
		name, _, _ := strings.Cut(change.Message, ": ")
		undocumented := strings.Contains(name, "log/vfs.") && !strings.HasSuffix(name, ".NewMem")
		if !change.Compatible && !undocumented {
			messages = append(messages, change.Message)
		}
	}
	return messages
}

// checkout extracts a commit into a temporary directory.
func checkout(t *testing.T, commit string) string {
	t.Helper()
	dir := t.TempDir()
	archive := filepath.Join(dir, "source.tar")
	if out, err := exec.Command("git", "-C", root, "archive", "-o", archive, commit).CombinedOutput(); err != nil {
		shallow, _ := exec.Command("git", "-C", root, "rev-parse", "--is-shallow-repository").Output()
		if strings.TrimSpace(string(shallow)) == "true" {
			t.Skipf("this shallow clone lacks %s: run git fetch --unshallow", commit)
		}
		t.Fatalf("git archive %s: %v\n%s", commit, err, out)
	}
	if out, err := exec.Command("tar", "-xf", archive, "-C", dir).CombinedOutput(); err != nil {
		t.Fatalf("tar: %v\n%s", err, out)
	}
	return dir
}

// load returns the documented packages of the module in dir.
func load(t *testing.T, dir string, mode packages.LoadMode) (public []*types.Package) {
	t.Helper()
	loaded, err := packages.Load(&packages.Config{Dir: dir, Mode: mode, ParseFile: parseDeclarations}, documented...)
	for p := range packages.Postorder(loaded) {
		p.Errors = slices.DeleteFunc(p.Errors, func(e packages.Error) bool {
			return strings.HasSuffix(e.Msg, "and not used") // an import that only function bodies need
		})
	}
	if err != nil || packages.PrintErrors(loaded) > 0 {
		t.Fatalf("load the packages of %s: %v", dir, err)
	}
	for _, p := range loaded {
		public = append(public, p.Types)
	}
	return public
}

// parseDeclarations replaces each function's body with `for {}`. Bodies are no part of an API, and checking them
// takes most of the time.
func parseDeclarations(files *token.FileSet, name string, source []byte) (*ast.File, error) {
	file, err := parser.ParseFile(files, name, source, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	for _, declaration := range file.Decls {
		if f, ok := declaration.(*ast.FuncDecl); ok && f.Body != nil {
			f.Body.List = []ast.Stmt{&ast.ForStmt{For: f.Body.Lbrace, Body: &ast.BlockStmt{}}}
		}
	}
	return file, nil
}

func typeCheck(t *testing.T, declarations string) []*types.Package {
	t.Helper()
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, "p.go", "package p; "+declarations, 0)
	if err != nil {
		t.Fatal(err)
	}
	p, err := new(types.Config).Check("ottla/p", files, []*ast.File{file}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return []*types.Package{p}
}
