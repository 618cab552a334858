package process

import (
	"fmt"
	"os/exec"
	"slices"
)

// Binary is the result of `make build`, relative to the directory of a suite.
const Binary = "../../bin/ottla"

// Build compiles this tree's ottla to path. The flags are those of `go build`.
func Build(path string, flags ...string) error { return BuildFrom(".", path, flags...) }

// PinDisk is a flag for Build: the node's way of writing does not depend on the speed of its disk.
const PinDisk = "-ldflags=-X=ottla/log.PinnedDisk=local"

// BuildFrom is Build for the source tree that contains dir.
func BuildFrom(dir, path string, flags ...string) error {
	args := slices.Concat([]string{"build", "-trimpath", "-o", path}, flags, []string{"ottla/cmd/ottla"})
	cmd := exec.Command("go", args...)
	cmd.Dir = dir
	// The binary is static. Under the race detector cgo is on, and nearly every package would be compiled again.
	cmd.Env = append(cmd.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build %s: %w\n%s", path, err, out)
	}
	return nil
}
