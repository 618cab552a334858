package storageadmin

// A broker whose endpoint has led to a copy of the store for a while has left objects there. The store seems to
// have lost them, and a trim would give their records up.

import (
	"slices"

	"ottla/internal/admin"
	"ottla/internal/health"
	"ottla/internal/storage/status"
)

// adviseOtherCopy puts its problem before those that advise a trim.
func (s *StorageVerification) adviseOtherCopy(answers []storageAnswer) {
	damaged := slices.ContainsFunc(s.Partitions, func(v status.Verified) bool { return len(v.Findings) > 0 })
	if nodes := health.OtherCopyWriters(statuses(answers)); damaged && len(nodes) > 0 {
		s.Problems = slices.Insert(s.Problems, 0, admin.NodeList(nodes)+": "+
			health.WroteOtherCopy+". "+health.OtherCopyAdvice)
	}
}
