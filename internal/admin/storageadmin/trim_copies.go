package storageadmin

// Health advises a trim for a missing or corrupt object. This file finds the copies of its records that the operator
// can still save, and that the trim would give up.

import (
	"slices"
	"strings"

	"ottla/internal/admin"
	"ottla/internal/health"
	"ottla/internal/storage/status"
)

// trimSurvey is what the brokers say about a tiered topic. It is zero if they cannot be asked.
type trimSurvey struct {
	topic   string
	answers []storageAnswer
	down    []int32
}

// passes reports whether the trim raises a partition's start beyond an offset.
func (e *TrimLoss) passes(partition int32, offset int64) bool {
	return slices.ContainsFunc(e.Plan, func(p PartitionTrim) bool {
		return p.Partition == partition && p.NewStart > max(p.Start, offset)
	})
}

// lostObjects returns the errors about the missing or corrupt objects that the trim gives up.
func (e *TrimLoss) lostObjects(answers []storageAnswer) (errs []string) {
	for _, a := range answers {
		if a.Broker == nil {
			continue
		}
		for _, p := range a.Broker.Partitions {
			if p.Wait == status.WaitDamaged && len(p.Damaged) == 0 && e.passes(p.Partition, p.LogStart) {
				errs = append(errs, p.Error)
			}
			for _, f := range p.Damaged {
				if e.passes(p.Partition, f.Base) {
					errs = append(errs, f.Error)
				}
			}
		}
	}
	return errs
}

func (e *TrimLoss) addOtherCopies(s trimSurvey) {
	var aside []string
	for _, a := range asideCopies(s.answers, s.topic) {
		if e.passes(a.Partition, a.Offset) { // a new leader may not know of the loss yet
			aside = append(aside, a.String())
		}
	}
	if len(aside) > 0 {
		e.add(strings.Join(aside, "; "), "remove those segments (first "+health.SaveAsideAdvice+")")
	}
	// Any lost object counts here, because those of other partitions may not have been missed yet.
	lacks := "topic " + s.topic + " lacks objects, and "
	stores := statuses(s.answers)
	if nodes := health.OtherCopyWriters(stores); len(nodes) > 0 && slices.ContainsFunc(stores, health.LacksObjects) {
		e.add(lacks+admin.NodeList(nodes)+" wrote to another copy of the store", "lose those that you can still copy back")
	}
	lost := e.lostObjects(s.answers)
	if len(lost) == 0 {
		return
	}
	silent := slices.Clone(s.down)
	for _, a := range s.answers {
		if a.err != nil {
			silent = append(silent, a.node)
		}
	}
	if len(silent) > 0 {
		e.add(lacks+admin.NodeList(silent)+" cannot be asked for their records", "lose any copy that is there")
	}
	if slices.ContainsFunc(lost, func(err string) bool { return strings.Contains(err, status.SharedMayRemain) }) {
		e.add(lacks+"the store's shared/ objects may still have their diskless records",
			"let the brokers delete those objects (copy them first)")
	}
}
