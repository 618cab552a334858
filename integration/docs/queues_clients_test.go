//go:build clients

package docs

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"

	"ottla/integration/kafka"
)

const createJobs = "ottla queue create jobs\n"

func TestClientExampleQueueInJava(t *testing.T) {
	libs, err := kafka.Fetch(t.Context())
	must(t, err)
	s := newShell(t)
	runClient(t, s, createJobs+fmt.Sprintf("java -cp '%s/*' %s", libs, snippetOf(t, s, workersPage, "java", "Jobs.java")))
}

func TestClientExampleQueueInGo(t *testing.T) {
	s := newShell(t)
	build := exec.Command("go", "build", "-o", filepath.Join(s.dir, "jobs"), snippetOf(t, s, workersPage, "go", "jobs.go"))
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	runClient(t, s, createJobs+"./jobs")
}
