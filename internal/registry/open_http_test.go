package registry

import (
	"testing"

	"ottla/internal/base/limits"
)

func TestTheRegistrysConnectionsFollowTheHostsLimits(t *testing.T) {
	for _, c := range []struct{ files, memoryMiB, want int }{
		{1 << 20, 0, 4096}, {1024, 0, 256}, {16384, 0, 1024}, {1 << 20, 128, 256}, {1 << 20, 2048, 1024},
	} {
		var b limits.Budgets
		b.Descriptors.Limit, b.Memory.Limit = c.files, int64(c.memoryMiB)<<20
		if got := registryConnections(b); got != c.want {
			t.Errorf("%+v: %d connections", c, got)
		}
	}
}
