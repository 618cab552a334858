//go:build skew

package skew

import (
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"

	"ottla/controller/record"
	"ottla/integration/process"
)

// build is a binary, and the highest level of metadata records (record.Feature) that it reads and writes.
type build struct {
	name, binary string
	level        int16
}

// The tests run one after another and share their builds.
var (
	binaries string // the directory
	built    = map[string]build{}
)

func TestMain(m *testing.M) {
	var err error
	if binaries, err = os.MkdirTemp("", "ottla-skew"); err != nil {
		log.Fatal(err)
	}
	m.Run()
	if err := os.RemoveAll(binaries); err != nil {
		log.Fatal(err)
	}
}

// firstRelease has neither security, group configs nor share groups.
const firstRelease = "5ca6ea7"

const levelFile = "controller/record/level.go"

var maxLevel = regexp.MustCompile(`MaxLevel int16 = (\d+)`)

// past builds a commit. Without the history there is nothing to compare with, and the test is skipped.
func past(t *testing.T, commit string) build {
	t.Helper()
	if b, done := built[commit]; done {
		return b
	}
	root := "../.."
	if out, err := exec.Command("git", "-C", root, "cat-file", "-e", commit+"^{commit}").CombinedOutput(); err != nil {
		t.Skipf("the history has no commit %s to build: %v %s", commit, err, out)
	}
	dir := t.TempDir()
	archive, source := filepath.Join(dir, "source.tar"), filepath.Join(dir, "source")
	if err := os.Mkdir(source, 0o755); err != nil {
		t.Fatal(err)
	}
	for _, c := range []*exec.Cmd{exec.Command("git", "-C", root, "archive", "-o", archive, commit), exec.Command("tar", "-xf", archive, "-C", source)} {
		if out, err := c.CombinedOutput(); err != nil {
			t.Fatalf("%v: %v\n%s", c.Args, err, out)
		}
	}
	b := build{name: commit, binary: filepath.Join(binaries, commit), level: record.MinLevel} // before there were levels
	text, err := os.ReadFile(filepath.Join(source, levelFile))
	switch {
	case errors.Is(err, os.ErrNotExist):
	case err != nil:
		t.Fatal(err)
	default:
		b.level = levelIn(t, text)
	}
	compile(t, source, b.binary)
	built[commit] = b
	return b
}

func levelIn(t *testing.T, source []byte) int16 {
	t.Helper()
	m := maxLevel.FindSubmatch(source)
	if m == nil {
		t.Fatalf("%s does not say what MaxLevel is", levelFile)
	}
	n, err := strconv.ParseInt(string(m[1]), 10, 16)
	if err != nil {
		t.Fatal(err)
	}
	return int16(n)
}

// present builds this tree. As long as its format is that of the build before, it is made to know one level more, at which nothing is different: how levels rise does not depend on what they mean.
func present(t *testing.T, before build) build {
	t.Helper()
	b := build{name: "this tree", binary: filepath.Join(binaries, "ottla"), level: record.MaxLevel}
	if b.level > before.level {
		if _, done := built[b.name]; !done {
			compile(t, "../..", b.binary)
			built[b.name] = b
		}
		return b
	}
	b.name, b.level = fmt.Sprint("this tree at level ", before.level+1), before.level+1
	b.binary = filepath.Join(binaries, fmt.Sprint("ottla-", b.level))
	if _, done := built[b.name]; done {
		return b
	}
	t.Logf("%s writes level %d as well: this tree is built with a level %d, at which nothing is new", before.name, before.level, b.level)
	file, err := filepath.Abs(filepath.Join("../..", levelFile))
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	raised, overlay := filepath.Join(t.TempDir(), "level.go"), filepath.Join(t.TempDir(), "overlay.json")
	replace, err := json.Marshal(map[string]map[string]string{"Replace": {file: raised}})
	if err == nil {
		err = errors.Join(os.WriteFile(raised, maxLevel.ReplaceAll(text, fmt.Appendf(nil, "MaxLevel int16 = %d", b.level)), 0o644), os.WriteFile(overlay, replace, 0o644))
	}
	if err != nil {
		t.Fatal(err)
	}
	compile(t, "../..", b.binary, "-overlay", overlay)
	built[b.name] = b
	return b
}

func compile(t *testing.T, dir, binary string, flags ...string) {
	t.Helper()
	if err := process.BuildFrom(dir, binary, flags...); err != nil {
		t.Fatal(err)
	}
}
