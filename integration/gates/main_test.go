//go:build gates

package gates

import (
	"testing"

	"ottla/log"
)

// TestMain keeps the nodes' way of writing independent of the speed of this machine's disk.
func TestMain(m *testing.M) {
	log.PinnedDisk = "local"
	m.Run()
}
