package storage

import (
	"testing"

	"ottla/internal/storage/status"
	"ottla/internal/storage/tier"
)

func TestTheToolsKnowTheUploadersWaits(t *testing.T) {
	for wait, known := range map[tier.Wait]string{
		tier.WaitTransaction: status.WaitTransaction, tier.WaitCopyDisabled: status.WaitCopyDisabled,
		tier.WaitStore: status.WaitStore, tier.WaitCatalog: status.WaitCatalog, tier.WaitLog: status.WaitLog,
		tier.WaitMissing: status.WaitMissing, tier.WaitDiverged: status.WaitDiverged,
		tier.WaitDamaged: status.WaitDamaged, tier.WaitCompaction: status.WaitCompaction,
	} {
		if string(wait) != known {
			t.Errorf("brokers say %q, and the tools expect %q", wait, known)
		}
	}
}
