package quorum

// An entry copies every topic that it changes, on every node. When a broker returns, each leader changes a few
// partitions of the same topics. So ISR changes that wait together are proposed together, in the order of their topics.

import (
	"bytes"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/decide"
	"ottla/controller/record"
)

// maxISRChanges is the number of records from which a batch takes no further request.
const maxISRChanges = 16_000

// decideISRChanges decides the first AlterPartition request of each broker, and returns the requests that are left.
// All are decided against one image. They cannot conflict, because only a partition's leader may propose its ISR.
func (q *Machine) decideISRChanges(waiting []submission) (left []submission) {
	var records []*record.Record
	var answers []pending
	brokers := map[int32]bool{}
	left = slices.DeleteFunc(waiting, func(s submission) bool {
		req, ok := s.request.(*kmsg.AlterPartitionRequest)
		if !ok || brokers[req.BrokerID] || len(records) >= maxISRChanges {
			return false
		}
		brokers[req.BrokerID] = true
		outcome, err := decide.Decide(q.env(), q.speculative, q.now, s.by, req)
		records = append(records, outcome.Records...)
		answers = append(answers, pending{reply: outcome.Reply, err: err, done: s.done})
		return true
	})
	all := pending{done: func(_ kmsg.Response, err error) {
		for _, p := range answers {
			if err != nil {
				p.err = err
			}
			p.answer()
		}
	}}
	slices.SortStableFunc(records, func(a, b *record.Record) int {
		return bytes.Compare(a.GetPartitionChange().GetTopicId(), b.GetPartitionChange().GetTopicId())
	})
	if len(records) == 0 {
		q.replyAfterCommit(all)
	} else if err := q.proposeAll(all, records, true); err != nil {
		all.done(nil, err)
	}
	return left
}
