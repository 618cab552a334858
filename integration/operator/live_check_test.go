package operator

// This file compares the application's topic with its ledger.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/meta/finding"
)

const (
	// After a restore, the topic has each acknowledged record once and no aborted one, and each key keeps its order.
	mergeIsExact invariant = "MergeIsExact"
	// The group gets each acknowledged record at least once, and no aborted one.
	groupSkipsNothing invariant = "GroupSkipsNothing"
	// A restore ends. Then health is quiet, the merged topics have left the trash, and the clients go on.
	restoreEnds invariant = "RestoreEnds"
	// Under one name, a partition's leader epoch never goes back.
	epochsRise invariant = "EpochsRise"
)

func orderNumber(r *kgo.Record) int {
	n, err := strconv.Atoi(string(r.Value))
	if err != nil {
		panic(fmt.Sprintf("offset %d of %s-%d has a value that was never sent: %v", r.Offset, r.Topic, r.Partition, err))
	}
	return n
}

func (l *live) describeOrder(o order) string {
	text := fmt.Sprintf("order %d of key %s, sent at %s", o.number, o.key, l.clock(o.sentAt))
	if o.fate == acknowledged {
		text += " and acknowledged at " + l.clock(o.ackedAt)
	}
	return text
}

// readCommitted returns at least what a topic has now, once the transactions that are open have ended.
func (l *live) readCommitted(name string) (records []*kgo.Record) {
	var ends kadm.ListedOffsets
	l.insist(func(ctx context.Context, cl *kgo.Client) (err error) {
		ends, err = kadm.NewClient(cl).ListEndOffsets(ctx, name)
		return cmp.Or(err, ends.Error())
	})
	l.insist(func(ctx context.Context, cl *kgo.Client) error {
		records = nil
		topics, err := kadm.NewClient(cl).ListTopics(ctx, name)
		if err := cmp.Or(err, topics.Error()); err != nil {
			return err
		}
		for n, end := range ends[name] {
			for offset := int64(0); offset < end.Offset; {
				var got []*kgo.Record
				if got, offset, err = fetchPartition(ctx, cl, topics[name], n, offset, true); err != nil {
					return fmt.Errorf("cannot read %s-%d up to offset %d: %w", name, n, end.Offset, err)
				}
				records = append(records, got...)
			}
		}
		return nil
	})
	return records
}

// readOrders checks all but completeness, and returns the numbers of the orders that a topic has.
func (l *live) readOrders(name string) map[int]bool {
	records := l.readCommitted(name)
	ledger, found, lastOfKey := l.app.orders(), map[int]bool{}, map[string]*kgo.Record{}
	for _, r := range records {
		o := ledger[orderNumber(r)]
		fail := func(what string) {
			l.fail(mergeIsExact, "%s-%d has at offset %d %s: %s", name, r.Partition, r.Offset, l.describeOrder(o), what)
		}
		switch last := lastOfKey[o.key]; {
		case o.fate == uncommitted:
			fail("its transaction was not committed")
		case found[o.number]:
			fail("that is its second copy")
		case last != nil && last.Partition != r.Partition:
			fail(fmt.Sprint("its key is in partition ", last.Partition, " too"))
		case last != nil && o.fate == acknowledged && orderNumber(last) > o.number:
			fail("it follows " + l.describeOrder(ledger[orderNumber(last)]))
		}
		found[o.number] = true
		if o.fate == acknowledged {
			lastOfKey[o.key] = r
		}
	}
	l.trace.add("live: records compared", len(records))
	return found
}

// requireOrders fails unless each owed order of a ledger was found.
func (l *live) requireOrders(ledger []order, found map[int]bool) {
	missing := slices.DeleteFunc(slices.Clone(ledger), func(o order) bool { return !o.owed() || found[o.number] })
	if len(missing) > 0 {
		l.fail(mergeIsExact, "%d orders are gone, from %s to %s", len(missing), l.describeOrder(missing[0]),
			l.describeOrder(missing[len(missing)-1]))
	}
}

// awaitProducers returns when each producer has had a new order acknowledged, and the raw reader has got one. The raw
// producer's earlier orders must be acknowledged too.
func (l *live) awaitProducers() {
	from := len(l.app.orders())
	l.eventually(restoreEnds, noticeWithin, func() error {
		l.app.check()
		served, reads := map[byte]bool{}, false
		for _, o := range l.app.orders() {
			if o.number < from && o.key[0] == 'r' && o.fate != acknowledged {
				return fmt.Errorf("the raw producer still sends %s", l.describeOrder(o))
			}
			if o.number >= from && o.fate == acknowledged {
				served[o.key[0]], reads = true, reads || o.read
			}
		}
		if len(served) < 3 {
			return fmt.Errorf("only %d of the 3 producers get acknowledgements", len(served))
		}
		if !reads {
			return errors.New("the raw reader gets no new order")
		}
		return nil
	})
}

// checkAll runs after each step, while the application goes on.
func (l *live) checkAll() {
	l.awaitProducers()
	ledger := l.app.orders()
	l.requireOrders(ledger, l.readOrders(ordersTopic))
	l.eventually(groupSkipsNothing, noticeWithin, func() error {
		for _, o := range l.app.orders()[:len(ledger)] {
			if o.consumed && o.fate == uncommitted {
				l.fail(groupSkipsNothing, "the group has got %s, which was not committed", l.describeOrder(o))
			}
			if ledger[o.number].owed() && !o.consumed {
				return fmt.Errorf("the group has not got %s", l.describeOrder(o))
			}
		}
		return nil
	})
	l.eventually(restoreEnds, noticeWithin, func() error {
		isSwap := func(f finding.Finding) bool { return f.Kind == finding.TopicSwapping }
		if !l.health() || slices.ContainsFunc(l.findings, isSwap) {
			return fmt.Errorf("health says: %s", describeFindings(l.findings))
		}
		return nil
	})
	for _, h := range l.holders().Earlier {
		if h.Trashed != nil {
			l.fail(restoreEnds, "the trash still has the topic %s", h.ID)
		}
	}
	l.app.check()
}
