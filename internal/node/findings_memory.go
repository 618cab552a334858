package node

import (
	"ottla/internal/base/phrase"
	"ottla/internal/meta/finding"
)

// memoryLimit is a setting that bounds the state of a coordinator, and how much of it is used.
type memoryLimit struct {
	setting               string
	usedBytes, limitBytes int64
	refusals              int64 // requests, since the node's start
}

func fullCoordinators(id int32, limits []memoryLimit) (found []finding.Raised) {
	for _, m := range limits {
		// Refusals begin near three quarters. Below half, memory has been freed or the limit raised since.
		if m.refusals > 0 && m.usedBytes >= m.limitBytes/2 {
			found = append(found, finding.CoordinatorFull.At(id, "node %d uses %s of the %s that %s allows, and has "+
				"refused %s for it since its start. Its log names refused ids",
				id, phrase.RoundedSize(m.usedBytes), phrase.RoundedSize(m.limitBytes), m.setting,
				phrase.Quantity(int(m.refusals), "request")).Past(id, m.setting, m.refusals))
		}
	}
	return found
}
