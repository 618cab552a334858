package replica

import (
	"bytes"
	"errors"
	"slices"
	"testing"
	"time"

	"ottla/controller/record"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/config"
)

// The phases as record.MirrorTopic numbers them.
const phaseMirroring, phasePromoting, phasePromoted = 1, 3, 4

func mirrorPhase(phase int32, forced bool) *record.Record {
	id := topicID("t")
	return record.Of(&record.MirrorTopic{
		Mirror: "old", Name: "t", TopicId: id[:], SourceId: id[:], Phase: phase, Forced: forced,
	})
}

// mirroredFleet has a mirrored topic with configs KEY, VALUE, ... on two brokers, and tiny segments.
func mirroredFleet(t *testing.T, configs ...string) (*fleet, *MirroredLeader) {
	f := newFleet(t, 2)
	f.static = map[string]string{"log.segment.bytes": "200"}
	rs := append(topicOn("t", 1, []int32{1, 2}, []int32{1, 2}, 1),
		record.Of(&record.Mirror{Name: "old", Id: make([]byte, 16), Phase: phaseMirroring}),
		mirrorPhase(phaseMirroring, false))
	for pair := range slices.Chunk(configs, 2) {
		rs = append(rs, setConfig(config.Topic, "t", pair[0], pair[1]))
	}
	f.apply(rs...)
	return f, f.mirrored(1)
}

func (f *fleet) mirrored(id protocol.BrokerID) *MirroredLeader {
	f.t.Helper()
	m, err := f.brokers[id].Mirrored(topicID("t"), 0)
	f.must(err)
	return m
}

func (f *fleet) promote(end int64) {
	id := topicID("t")
	f.apply(mirrorPhase(phasePromoted, false), record.Of(&record.MirrorEnd{TopicId: id[:], Offset: end}))
}

// commitAll has broker 2 copy all that broker 1 has. No time passes, so one refused response would stall it.
func (f *fleet) commitAll() {
	f.t.Helper()
	f.must(f.part(1).log.Flush())
	for range 100 {
		f.exchange(2, 1)
		f.must(f.part(2).log.Flush())
	}
	if o := f.part(1).Offsets(); o.HighWatermark != o.LogEnd {
		f.t.Fatalf("the follower ends at %d; the leader is at %+v", f.part(2).log.LogEndOffset(), o)
	}
}

// expectGapQuestioned checks that broker 2 refuses what broker 1 has appended, and waits until it asks again.
func (f *fleet) expectGapQuestioned() {
	f.t.Helper()
	for range 10 {
		f.exchange(2, 1)
	}
	if f.part(2).log.LogEndOffset() == f.part(1).log.LogEndOffset() {
		f.t.Error("the follower has accepted the first gap of its log at once")
	}
	f.retry(2, 1, time.Second)
}

func (f *fleet) expectError(what string, got, want error) {
	f.t.Helper()
	if !errors.Is(got, want) {
		f.t.Errorf("%s: error %v, want %v", what, got, want)
	}
}

// sourceBatch has a record for each of pairs, which are KEY=VALUE, or KEY for a tombstone.
func sourceBatch(base protocol.Offset, pairs ...string) []byte {
	b := batch.NewBuilder()
	b.BaseOffset, b.LeaderEpoch = base, 77
	for _, pair := range pairs {
		key, value, _ := bytes.Cut([]byte(pair), []byte("="))
		b.Add(time.Now().UnixMilli(), key, value)
	}
	return b.Build(nil)
}

func producerBatch(base protocol.Offset, id protocol.ProducerID, transactional bool) []byte {
	b := batch.NewBuilder()
	b.BaseOffset, b.ProducerID, b.ProducerEpoch, b.BaseSequence, b.Transactional = base, id, 0, 0, transactional
	b.Add(1, nil, nil)
	return b.Build(nil)
}

// checkedBatches reads a broker's whole log as a queue does.
func (f *fleet) checkedBatches(id protocol.BrokerID) (all []byte) {
	f.t.Helper()
	l := f.part(id).log
	for from, end := l.LogStartOffset(), l.LogEndOffset(); from < end; {
		var r log.ReadResult
		f.must(l.Fetch(log.ReadOptions{From: from, MaxBytes: 1, AtLeastOne: true, Checked: true}, end, &r))
		one, err := r.AppendBatches(nil)
		f.must(err)
		all, from = append(all, one...), header(one).NextOffset()
	}
	return all
}

// expectSoundAfterPowerLoss restarts both brokers, whose logs must then end with the batches want.
func (f *fleet) expectSoundAfterPowerLoss(want []byte) {
	f.t.Helper()
	for _, id := range []protocol.BrokerID{1, 2} {
		disk := f.brokers[id].disk.CrashClone(nil, 0)
		f.restart(id, disk)
		if got := f.checkedBatches(id); !bytes.HasSuffix(got, want) {
			f.t.Errorf("broker %d has %d bytes, which do not end with the %d expected", id, len(got), len(want))
		}
		f.must(f.part(id).log.Flush())
		f.brokers[id].store.Scrub()
		f.must(f.part(id).log.Corruption())
		f.brokers[id].store.Checkpoint()
		v, err := log.Verify(disk.CrashClone(nil, 1), "data")
		f.must(err)
		if p := v.Partitions[0]; p.State() == string(log.Damage) || p.End != f.part(id).log.LogEndOffset() {
			f.t.Errorf("broker %d: log verify reports %+v", id, p)
		}
	}
}
