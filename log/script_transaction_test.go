package log

import (
	"math"
	"slices"

	"ottla/log/batch"
	"ottla/protocol"
)

// enlist begins the check of a transaction's batch; the next append of the producer with "txn" uses what it gives.
func (s *scriptRun) enlist(a *arguments) error {
	var h batch.Header
	if err := batch.ParseHeader(s.build(a, 0), &h); err != nil {
		return err
	}
	g, err := s.log.StartVerification(&h)
	if err != nil {
		return err
	}
	if g == 0 {
		s.printf("under way\n")
	} else {
		s.printf("to be asked\n")
	}
	s.guards[h.ProducerID] = g
	return nil
}

// endTransaction appends a marker: "end commit|abort pid= [pepoch=] [coordinator=] [version=]".
func (s *scriptRun) endTransaction(a *arguments) error {
	var info AppendInfo
	e := TransactionEnd{ProducerID: protocol.ProducerID(a.int("pid", 0)), ProducerEpoch: protocol.ProducerEpoch(a.int("pepoch", 0)), CoordinatorEpoch: int32(a.int("coordinator", 0)),
		Version: int16(a.int("version", 0)), Commit: slices.Contains(a.plain, "commit")}
	if err := s.log.EndTransaction(e, protocol.LeaderEpoch(a.int("epoch", 0)), &info); err != nil {
		return err
	}
	s.printf("%d..%d\n", info.BaseOffset, info.NextOffset)
	return nil
}

// stable tells the last stable offset under a high watermark, by default the log's end: "stable [high]".
func (s *scriptRun) stable(a *arguments) error {
	high := s.log.LogEndOffset()
	if len(a.plain) > 0 {
		high = a.offset(0)
	}
	s.printf("%d\n", s.log.LastStable(high))
	return nil
}

// aborted lists the transactions of which a reader of a range has to know: "aborted [from to]".
func (s *scriptRun) aborted(a *arguments) error {
	from, to := s.log.LogStartOffset(), s.log.LogEndOffset()
	if len(a.plain) > 0 {
		from, to = a.offset(0), a.offset(1)
	}
	var r Range
	all, err := s.log.ReadCommitted(from, to, math.MaxInt32, true, &r)
	if err != nil {
		return err
	}
	if r.Source != nil {
		r.Source.Release()
	}
	for _, t := range all {
		s.printf("producer %d from %d\n", t.ProducerID, t.FirstOffset)
	}
	return nil
}
