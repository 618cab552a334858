package storageadmin

// A broker whose endpoint has led to a copy of the store for a while has left objects there. The store seems to
// have lost them, and a trim would give their records up.

import (
	"slices"

	"ottla/internal/admin"
	"ottla/internal/storage/status"
)

const (
	wroteOtherCopy  = "another copy of the object store has been written, and may have the missing objects"
	otherCopyAdvice = "Before any trim, copy the objects that the store lacks back from that copy, and overwrite none"
)

// otherCopyWriters returns the brokers that have written another copy.
func otherCopyWriters(answers []storageAnswer) (nodes []int32) {
	for _, a := range answers {
		if a.Broker != nil && a.Broker.Store.WroteOtherCopy {
			nodes = append(nodes, a.node)
		}
	}
	return nodes
}

// lacksObjects reports whether a leader knows of a missing or corrupt object.
func lacksObjects(a storageAnswer) bool {
	return a.Broker != nil && slices.ContainsFunc(a.Broker.Partitions, func(p status.Partition) bool {
		return len(p.Damaged) > 0 || p.Wait == status.WaitDamaged
	})
}

func (s storageSurvey) addOtherCopy(answers []storageAnswer) {
	if !slices.ContainsFunc(answers, lacksObjects) {
		return
	}
	for _, node := range otherCopyWriters(answers) {
		s.add(storageCause{KindObjectsDamaged, false, wroteOtherCopy, otherCopyAdvice}, node, "")
	}
}

// adviseOtherCopy puts its problem before those that advise a trim.
func (s *StorageVerification) adviseOtherCopy(answers []storageAnswer) {
	damaged := slices.ContainsFunc(s.Partitions, func(v status.Verified) bool { return len(v.Findings) > 0 })
	if nodes := otherCopyWriters(answers); damaged && len(nodes) > 0 {
		s.Problems = slices.Insert(s.Problems, 0, admin.NodeList(nodes)+": "+wroteOtherCopy+". "+otherCopyAdvice)
	}
}
