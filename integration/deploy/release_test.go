//go:build deploy && linux

package deploy

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"
)

const repository = "../.."

// TestRelease builds this platform's release files once, and installs and runs each of them.
func TestRelease(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root, for mount and network namespaces")
	}
	dist := t.TempDir()
	mustRun(t, "make", "-C", repository, "dist", "DIST="+dist, "DIST_PLATFORMS=linux/"+runtime.GOARCH)
	file := func(extension string) string {
		found, err := filepath.Glob(filepath.Join(dist, "ottla_*"+extension))
		if err != nil || len(found) != 1 {
			t.Fatalf("want one %s file, found %v: %v", extension, found, err)
		}
		return found[0]
	}
	if out := mustRun(t, "sh", "-c", `cd "$0" && sha256sum -c SHA256SUMS`, dist); strings.Count(out, ": OK") != 4 {
		t.Errorf("want checksums of four files:\n%s", out)
	}
	archive, deb, rpm, image := file(".tar.gz"), file(".deb"), file(".rpm"), unpackImage(t, file(".oci.tar"))
	for name, test := range map[string]func(*testing.T){
		"archive":             func(t *testing.T) { testArchive(t, archive) },
		"deb":                 func(t *testing.T) { testDeb(t, deb) },
		"rpm":                 func(t *testing.T) { testRPM(t, rpm) },
		"dockerfile":          func(t *testing.T) { testDockerfile(t, image) },
		"image-defaults":      func(t *testing.T) { testImageDefaults(t, image) },
		"compose-one-node":    func(t *testing.T) { testCompose(t, image, "one-node.yaml", 1) },
		"compose-three-nodes": func(t *testing.T) { testCompose(t, image, "three-nodes.yaml", 3) },
		"compose-for-kafka":   func(t *testing.T) { testComposeForKafka(t, image) },
		"chart-defaults":      func(t *testing.T) { testChartDefaults(t, image) },
		"chart-grows":         func(t *testing.T) { testChartGrows(t, image) },
		"chart-secured":       func(t *testing.T) { testChartSecured(t, image) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t)
		})
	}
}

// mustRun returns a command's standard output.
func mustRun(t *testing.T, command ...string) string {
	t.Helper()
	out, err := outputOf(exec.Command(command[0], command[1:]...))
	if err != nil {
		t.Fatalf("%s: %v", strings.Join(command, " "), err)
	}
	return out
}

func outputOf(cmd *exec.Cmd) (string, error) {
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%w\n%s%s", err, out, &stderr)
	}
	return string(out), err
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// retry calls f until it succeeds. Its deadline only turns a hang into a failure.
func retry(t *testing.T, what string, f func() error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	for err := f(); err != nil; err = f() {
		if ctx.Err() != nil {
			t.Fatalf("%s: %v", what, err)
		}
		time.Sleep(300 * time.Millisecond)
	}
}

func wantText(t *testing.T, got string, want ...string) {
	t.Helper()
	for _, w := range want {
		if !strings.Contains(got, w) {
			t.Errorf("want %q in:\n%s", w, got)
		}
	}
}

func writeFile(t *testing.T, path, content string) {
	t.Helper()
	noError(t, os.MkdirAll(filepath.Dir(path), 0o755))
	noError(t, os.WriteFile(path, []byte(content), 0o644))
}

func testArchive(t *testing.T, archive string) {
	dir := t.TempDir()
	mustRun(t, "tar", "-xzf", archive, "-C", dir, "--strip-components=1")
	version := strings.Split(filepath.Base(archive), "_")[1]
	wantText(t, mustRun(t, filepath.Join(dir, "ottla"), "--version"), version)
	wantText(t, mustRun(t, "cat", filepath.Join(dir, "LICENSE"), filepath.Join(dir, "THIRD-PARTY-LICENSES")),
		"Apache License", "github.com/twmb/franz-go ", "the Go standard library")
	info, err := os.Stat(filepath.Join(dir, "ottla"))
	noError(t, err)
	if info.Size() >= 50e6 {
		t.Errorf("the binary has %d bytes, want less than 50 MB", info.Size())
	}
}
