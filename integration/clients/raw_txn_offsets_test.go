//go:build clients

package clients

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// commit is a TxnOffsetCommit of the instance's transaction.
func (i *instance) commitOf(epoch int16, group, topic string, offsets ...at) *kmsg.TxnOffsetCommitRequest {
	req := kmsg.NewPtrTxnOffsetCommitRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Group = i.id, i.producer, epoch, group
	t := kmsg.NewTxnOffsetCommitRequestTopic()
	t.Topic = topic
	for _, o := range offsets {
		p := kmsg.NewTxnOffsetCommitRequestTopicPartition()
		p.Partition, p.Offset = o.partition, o.offset
		t.Partitions = append(t.Partitions, p)
	}
	req.Topics = append(req.Topics, t)
	return req
}

// joinGroup adds the group to the transaction, for versions that do not do it by themselves.
func (i *instance) joinGroup(epoch int16, group string) {
	req := kmsg.NewPtrAddOffsetsToTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Group = i.id, i.producer, epoch, group
	i.concluded(3, req)
}

// stable asks for offsets that no transaction may change. pending waits until none does: the end of a transaction is answered before its markers are written.
func (x *exchange) stable(v int16, group, topic string, id [16]byte, ended bool, partitions ...int32) {
	req := fetchOffsets(v, group, topic, id, partitions...)
	req.RequireStable = true
	if ended {
		x.patiently("the offsets of "+group+" are stable", func() error {
			for _, t := range must[*kmsg.OffsetFetchResponse](x, 9, req).Groups[0].Topics {
				for _, p := range t.Partitions {
					if p.ErrorCode == kerr.UnstableOffsetCommit.Code {
						return kerr.UnstableOffsetCommit
					}
				}
			}
			return nil
		})
	}
	x.ask(v, req)
}

// txnOffsetCases are offsets that are committed in transactions.
func txnOffsetCases() []rawCase {
	cases := each(28, 0, "offsets in a transaction: life", func(x *exchange, v int16) {
		group, topic := fmt.Sprint("txn-life-", v), fmt.Sprint("txn-life-topic-", v)
		id := x.topic(topic, 3)
		x.coordinated(group)
		i := x.transact(group)
		x.ask(9, commitOf(group, topic, id, at{0, 5}, at{1, 6}))
		epoch := i.epoch
		for _, commit := range []bool{false, true} {
			if v < 5 {
				i.joinGroup(epoch, group)
			}
			x.concluded(v, i.commitOf(epoch, group, topic, at{0, 10}, at{2, 12}))
			x.concluded(v, i.commitOf(epoch, group, topic, at{0, 11}))
			x.ask(9, fetchOffsets(9, group, topic, id, 0, 1, 2))
			x.stable(9, group, topic, id, false, 0, 1, 2)
			x.stable(7, group, topic, id, false, 0, 1, 2)
			all := fetchOffsets(9, group, topic, id)
			all.RequireStable, all.Groups[0].Topics = true, nil
			x.ask(9, all)
			x.ask(6, describeGroup(group))
			if r := i.end(min(v, 5), epoch, commit); r != nil && v >= 5 {
				epoch = r.ProducerEpoch
			}
			x.stable(9, group, topic, id, true, 0, 1, 2)
		}
	})
	cases = append(cases, each(28, 0, "offsets in a transaction: errors", func(x *exchange, v int16) { txnOffsetErrors(x, v) })...)
	cases = append(cases, each(28, 3, "offsets in a transaction: members", func(x *exchange, v int16) {
		group, topic := fmt.Sprint("txn-members-", v), fmt.Sprint("txn-members-topic-", v)
		id := x.topic(topic, 1)
		i := x.transact(group)
		member, generation := x.inGroup(group, 5)
		i.joinGroup(i.epoch, group)
		for _, m := range []struct {
			id         string
			generation int32
		}{{member, generation}, {member, generation + 1}, {member, generation - 1}, {member, -1}, {"nobody", generation}, {"nobody", -1}, {"", generation}, {"", -1}} {
			req := i.commitOf(i.epoch, group, topic, at{0, 7})
			req.MemberID, req.Generation = m.id, m.generation
			x.concluded(v, req)
		}
		instance := "static"
		req := i.commitOf(i.epoch, group, topic, at{0, 7})
		req.MemberID, req.Generation, req.InstanceID = member, generation, &instance
		x.concluded(v, req)
		i.end(3, i.epoch, true)
		x.stable(9, group, topic, id, true, 0)
	})...)
	return append(cases, txnDeletionCases()...)
}

func txnOffsetErrors(x *exchange, v int16) {
	group, topic := fmt.Sprint("txn-errors-", v), fmt.Sprint("txn-errors-topic-", v)
	id := x.topic(topic, 2)
	x.coordinated(group)
	x.coordinated(group + "-absent")
	i := x.transact(group)
	commit := func(epoch int16, change func(*kmsg.TxnOffsetCommitRequest)) {
		req := i.commitOf(epoch, group, topic, at{0, 10}, at{1, 0})
		if change != nil {
			change(req)
		}
		x.concluded(v, req)
	}
	if v < 5 {
		commit(i.epoch, nil) // before the group is added
		i.joinGroup(i.epoch, group)
	}
	commit(i.epoch+1, nil)
	commit(i.epoch-1, nil)
	commit(i.epoch, func(r *kmsg.TxnOffsetCommitRequest) { r.ProducerID += 1000 })
	commit(i.epoch, func(r *kmsg.TxnOffsetCommitRequest) { r.TransactionalID = "txn-errors-unknown" })
	commit(i.epoch, nil)
	commit(i.epoch+1, nil)
	commit(i.epoch-1, nil)
	commit(i.epoch, func(r *kmsg.TxnOffsetCommitRequest) { r.TransactionalID = "txn-errors-unknown" }) // the partition knows the producer
	commit(i.epoch, func(r *kmsg.TxnOffsetCommitRequest) { r.TransactionalID = "" })
	commit(i.epoch, func(r *kmsg.TxnOffsetCommitRequest) { r.Group = "" })
	commit(i.epoch, func(r *kmsg.TxnOffsetCommitRequest) { r.Topics = nil })
	commit(i.epoch, func(r *kmsg.TxnOffsetCommitRequest) { r.Topics[0].Partitions = nil })
	commit(i.epoch, func(r *kmsg.TxnOffsetCommitRequest) { r.Topics[0].Topic = "never-created" })
	commit(i.epoch, func(r *kmsg.TxnOffsetCommitRequest) { r.Topics[0].Partitions[1].Partition = 9 })
	commit(i.epoch, func(r *kmsg.TxnOffsetCommitRequest) { r.Topics[0].Partitions[1].Offset = -7 })
	long := strings.Repeat("m", 4097)
	commit(i.epoch, func(r *kmsg.TxnOffsetCommitRequest) { r.Topics[0].Partitions[1].Metadata = &long })
	if v >= 3 {
		commit(i.epoch, func(r *kmsg.TxnOffsetCommitRequest) { r.Generation = 3 })
		commit(i.epoch, func(r *kmsg.TxnOffsetCommitRequest) { r.MemberID = "nobody" })
		commit(i.epoch, func(r *kmsg.TxnOffsetCommitRequest) { r.MemberID, r.Generation = "nobody", 3 })
	}
	x.stable(9, group, topic, id, false, 0, 1)
	i.end(3, i.epoch, true)
	x.stable(9, group, topic, id, true, 0, 1)
	commit(i.epoch, nil) // after the end
	x.stable(9, group, topic, id, false, 0, 1)
}

// txnDeletionCases delete what waits for a transaction.
func txnDeletionCases() []rawCase {
	pending := func(x *exchange, name string) (*instance, [16]byte) {
		id := x.topic(name, 2)
		x.coordinated(name)
		i := x.transact(name)
		x.ask(9, commitOf(name, name, id, at{0, 5}))
		i.joinGroup(i.epoch, name)
		x.concluded(3, i.commitOf(i.epoch, name, name, at{0, 6}, at{1, 7}))
		return i, id
	}
	finish := func(x *exchange, i *instance, name string, id [16]byte) {
		x.stable(9, name, name, id, false, 0, 1)
		i.end(3, i.epoch, true)
		x.stable(9, name, name, id, true, 0, 1)
		x.ask(6, describeGroup(name))
	}
	return []rawCase{
		{"offsets in a transaction: deleted", func(x *exchange) {
			i, id := pending(x, "txn-forget")
			x.ask(0, offsetDeleteOf("txn-forget", "txn-forget", 0, 1))
			finish(x, i, "txn-forget", id)
		}},
		{"offsets in a transaction: the group is deleted", func(x *exchange) {
			i, id := pending(x, "txn-deleted")
			x.ask(2, deleteGroup("txn-deleted"))
			x.ask(6, describeGroup("txn-deleted"))
			finish(x, i, "txn-deleted", id)
		}},
		{"offsets in a transaction: a plain commit meanwhile", func(x *exchange) {
			i, id := pending(x, "txn-mixed")
			x.ask(9, commitOf("txn-mixed", "txn-mixed", id, at{0, 9}))
			finish(x, i, "txn-mixed", id)
		}},
		{"offsets in a transaction: of a group that nobody knows", func(x *exchange) {
			x.topic("txn-new", 1)
			x.coordinated("txn-new")
			i := x.transact("txn-new")
			i.joinGroup(i.epoch, "txn-new")
			x.concluded(3, i.commitOf(i.epoch, "txn-new", "txn-new", at{0, 6}))
			x.ask(6, describeGroup("txn-new"))
			i.end(3, i.epoch, false)
			i.awaitState("CompleteAbort")
			x.ask(6, describeGroup("txn-new"))
			x.ask(2, deleteGroup("txn-new"))
		}},
	}
}
