//go:build browser

package browser

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"syscall"
	"testing"

	"ottla/integration/process"
)

// startDemo runs `ottla demo` until the test ends. The function that it returns waits for a pattern in the demo's
// output, and returns the pattern's first group.
func startDemo(t *testing.T, args ...string) (printed func(pattern string) string) {
	output, err := os.Create(filepath.Join(t.TempDir(), "output"))
	must(t, err)
	defer output.Close()
	cmd := exec.Command(binary, append([]string{"demo", "--free-ports"}, args...)...)
	process.EndWithParent(cmd)
	cmd.Stdout, cmd.Stderr = output, output
	must(t, cmd.Start())
	t.Cleanup(func() {
		must(t, cmd.Process.Signal(os.Interrupt))
		must(t, cmd.Wait())
	})
	return func(pattern string) string {
		t.Helper()
		var match [][]byte
		eventually(t, func() error {
			text, err := os.ReadFile(output.Name())
			must(t, err)
			if match = regexp.MustCompile(pattern).FindSubmatch(text); match == nil {
				return fmt.Errorf("the demo has not printed %q:\n%s", pattern, text)
			}
			return nil
		})
		return string(match[1])
	}
}

func TestTheDemoHasLifeInItAndHeals(t *testing.T) {
	printed := startDemo(t, "--nodes", "3", "--downtime", "20s")
	c := &cluster{name: "demo", nodes: []*process.Node{{HTTP: printed(`console: +http://(\S+)/`)}}}
	b := c.visit(t)

	b.open("/console/topic/records", "name", "orders")
	b.await("Avro", `"customer":`)
	b.screenshot("demo-orders")
	b.press("Table")
	b.await("schema", `lake.ottla."orders"`)
	b.open("/console/groups")
	b.await("billing", "shipping")
	b.screenshot("demo-groups")
	b.open("/console/queue/dead-letters", "name", "emails")
	b.await("3 waiting", "@example.com")
	b.press("Select this page")
	b.press("Redrive selected")
	b.confirm()
	b.await("Sent 3 records back")

	pid, err := strconv.Atoi(printed(`kill -9 (\d+)`))
	must(t, err)
	b.open("/")
	must(t, syscall.Kill(pid, syscall.SIGKILL))
	b.await("2 of 3")
	b.screenshot("demo-node-down")
	printed(`(Node 3) is starting again`)
	b.await("3 of 3", "The cluster is healthy")
	b.screenshot("demo-healed")
}
