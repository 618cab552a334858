//go:build gates

package gates

import (
	"log"
	"os"
	"testing"
)

// TestMain keeps the nodes' way of writing independent of the speed of this machine's disk.
func TestMain(m *testing.M) {
	if err := os.Setenv("TEST_OTTLA_LOCAL_DISK", "1"); err != nil {
		log.Fatal(err)
	}
	m.Run()
}
