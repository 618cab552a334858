//go:build deploy && linux

package deploy

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"
)

const (
	repository = "../.."
	// hangTimeout only turns a hang into a failure.
	hangTimeout = 2 * time.Minute
)

var distFlag = flag.String("dist", "", "test the release files in this absolute `path`, and do not build them")

// TestRelease builds this platform's release files once, and installs and runs each of them.
func TestRelease(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("needs root, for containers and network namespaces")
	}
	dist := *distFlag
	if dist == "" {
		dist = t.TempDir()
		mustRun(t, "make", "-C", repository, "dist", "DIST="+dist, "DIST_PLATFORMS=linux/"+runtime.GOARCH)
	}
	file := func(extension string) string {
		found, err := filepath.Glob(filepath.Join(dist, "ottla*"+extension))
		if err != nil || len(found) != 1 {
			t.Fatalf("want one %s file, found %v: %v", extension, found, err)
		}
		return found[0]
	}
	if out := mustRun(t, "sh", "-c", `cd "$0" && sha256sum -c SHA256SUMS`, dist); strings.Count(out, ": OK") != 8 {
		t.Errorf("want checksums of eight files:\n%s", out)
	}
	for _, c := range []struct {
		name, extension string
		test            func(t *testing.T, file string)
	}{
		{"compose-three-nodes", ".oci.tar", testComposeThreeNodes},
		{"compose-tiered", ".oci.tar", testComposeTiered},
		{"testcontainers-java", ".oci.tar", testTestcontainersJava},
		{"testcontainers-python", ".oci.tar", testTestcontainersPython},
		{"testcontainers-node", ".oci.tar", testTestcontainersNode},
		{"testcontainers-go", ".oci.tar", testTestcontainersGo},
		{"compose-one-node", ".oci.tar", testComposeOneNode},
		{"compose-for-kafka", ".oci.tar", testComposeForKafka},
		{"image-volume", ".oci.tar", testImageWithVolume},
		{"image-bind-mount", ".oci.tar", testImageWithBindMount},
		{"image-apache-volumes", ".oci.tar", testImageWithApachesVolumes},
		{"health-checks", ".oci.tar", testHealthChecks},
		{"dockerfile", ".oci.tar", testDockerfile},
		{"archive", ".tar.gz", testArchive},
		{"deb", ".deb", testDeb},
		{"systemd", ".deb", testDebUnderSystemd},
		{"rpm", ".rpm", testRPM},
		{"wheel", ".whl", testWheel},
		{"npm", ".npm.tgz", testNPMPackage},
		{"jar", ".jar", testJar},
		{"jar-faults", ".jar", testJarFaults},
		{"go", ".go.tgz", testGoModule},
	} {
		path := file(c.extension)
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			c.test(t, path)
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

// retry calls f until it succeeds.
func retry(t *testing.T, what string, f func() error) {
	t.Helper()
	deadline := time.Now().Add(hangTimeout) // not t.Context, which has ended when a cleanup runs
	for err := f(); err != nil; err = f() {
		if time.Now().After(deadline) {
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
	if info.Size() >= 60e6 {
		t.Errorf("the binary has %d bytes, want less than 60 MB", info.Size())
	}
}
