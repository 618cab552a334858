package txn

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/group/internal/budget"
	"ottla/internal/base/fair"
)

// Bytes of memory apart from strings.
const (
	idOverhead        = 192
	partitionOverhead = 24
)

func newBudget(o Options) *budget.Budget {
	return budget.New(budget.Options{
		Setting: "ottla.transactional.ids.max.bytes", Contents: "transactional ids",
		Remedy: "Lower transactional.id.expiration.ms", Limit: o.MaxBytes, Logger: o.Logger,
	})
}

// bytesOf estimates the memory of a transactional id. t is nil if the id is not known.
func bytesOf(id string, t *transaction) int64 {
	if t == nil {
		return 0
	}
	size := idOverhead + len(id)
	for _, p := range t.partitions {
		size += partitionOverhead + len(p.Topic)
	}
	for _, topic := range t.topics {
		size += partitionOverhead + len(topic.name) + len(topic.id)
	}
	return int64(size)
}

// admitID refuses a new transactional id that does not fit into the budget. Known ids are never refused.
func (s *Shard) admitID(now time.Time, id string, t *transaction) error {
	s.account.Publish(s.bytes.Get())
	return s.account.Admit(now, budget.Request{
		ID: id, Bytes: bytesOf(id, t), Refusal: kerr.PolicyViolation,
		Leaks: func() bool { return fair.Dominates(id, s.ids) },
	})
}

func (s *Shard) ids(yield func(string) bool) {
	for id := range s.all.All() {
		if !yield(id) {
			return
		}
	}
}
