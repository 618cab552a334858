package replica

import (
	"errors"
	"testing"
	"time"

	"ottla/controller/record"
	"ottla/log"
	"ottla/log/batch"
	"ottla/log/producer"
	"ottla/log/segment"
	"ottla/protocol"
	"ottla/protocol/config"
)

// fakeBucket is the tiered storage of t-0, which the brokers of a fleet share. Each batch has one record.
type fakeBucket struct {
	batches   [][]byte // by offset; nil where compaction has removed one
	producers producer.State
	err       error // of every request
}

// fakeRemote is one leadership's view of a fakeBucket.
type fakeRemote struct {
	*fakeBucket
	leader     *TieredLeader
	closed     int
	onSearched func() // called by the next search by timestamp
}

func header(b []byte) *batch.Header {
	var h batch.Header
	if err := batch.ParseHeader(b, &h); err != nil {
		panic(err)
	}
	return &h
}

func (r *fakeRemote) Read(o log.ReadOptions, limit protocol.Offset, out *log.ReadResult) error {
	if r.err != nil {
		return r.err
	}
	var found []byte
	out.Range.Next = min(limit, protocol.Offset(len(r.batches)))
	for _, b := range r.batches[o.From:out.Range.Next] {
		found = append(found, b...)
	}
	if len(found) > 0 {
		out.Range.Source, out.Range.Size = segment.NewMemoryHandle(found, func() {}), len(found)
	}
	return nil
}

func (r *fakeRemote) OffsetForArrival(int64) (protocol.Offset, error) { return 0, nil }

func (r *fakeRemote) OffsetForTimestamp(ts int64, from, limit protocol.Offset) (log.TimestampOffset, bool, error) {
	if hook := r.onSearched; hook != nil {
		r.onSearched = nil
		hook()
	}
	for _, b := range r.batches[from:limit] {
		if h := header(b); h.MaxTimestamp >= ts && r.err == nil {
			found := log.TimestampOffset{Timestamp: h.MaxTimestamp, Offset: h.BaseOffset, LeaderEpoch: h.LeaderEpoch}
			return found, true, nil
		}
	}
	return noTimestampOffset, false, r.err
}

func (r *fakeRemote) MaxTimestamp(from, limit protocol.Offset) (log.TimestampOffset, bool, error) {
	var newest int64
	for _, b := range r.batches[from:limit] {
		newest = max(newest, header(b).MaxTimestamp)
	}
	return r.OffsetForTimestamp(newest, from, limit)
}

func (r *fakeRemote) AwaitsDeletion() (protocol.Offset, bool) { return 0, false }

func (r *fakeRemote) Tiered() (protocol.Offset, []byte, error) {
	return protocol.Offset(len(r.batches)), r.producers.AppendSnapshot(nil), r.err
}

func (r *fakeRemote) Close() { r.closed++ }

var errStoreDown = errors.New("the store is down")

func tieredConfig(value string) *record.Record {
	return setConfig(config.Topic, "t", "remote.storage.enable", value)
}

// newTieredFleet has a new tiered topic on three brokers. Broker 1 leads.
func newTieredFleet(t *testing.T, isr ...int32) *fleet {
	f := newFleet(t, 3)
	f.apply(append(topicOn("t", 1, []int32{1, 2, 3}, isr, 1), tieredConfig("true"))...)
	return f
}

// remote is the latest Remote that a broker has attached.
func (f *fleet) remote(id protocol.BrokerID) *fakeRemote {
	f.t.Helper()
	all := f.brokers[id].remotes
	if len(all) == 0 {
		f.t.Fatalf("broker %d has not attached tiered storage", id)
	}
	return all[len(all)-1]
}

func (f *fleet) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// produceAt appends one record for each timestamp, as producer 7.
func (f *fleet) produceAt(by protocol.BrokerID, timestamps ...int64) {
	f.t.Helper()
	p, err := f.brokers[by].Leader(topicID("t"), 0)
	f.must(err)
	for _, ts := range timestamps {
		b := batch.NewBuilder()
		b.ProducerID, b.ProducerEpoch, b.BaseSequence = 7, 0, protocol.Sequence(p.log.LogEndOffset())
		b.Add(ts, nil, []byte("some value"))
		f.must(p.Append(b.Build(nil), 1, log.AppendOptions{Origin: log.Client}, &log.AppendInfo{}))
	}
	f.must(p.log.Flush())
}

// upload copies the leader's records up to end into the bucket, and announces that.
func (f *fleet) upload(by protocol.BrokerID, end protocol.Offset) {
	f.t.Helper()
	r := f.remote(by)
	for at := protocol.Offset(len(r.batches)); at < end; at++ {
		b := rawAt(f.t, r.leader.Log(), at)
		r.batches = append(r.batches, b)
		r.producers.Applied(header(b), time.Now().UnixMilli())
	}
	f.must(r.leader.Announce(log.TierState{End: end}))
}

// dropLocal raises one replica's local start offset, as local retention does.
func (f *fleet) dropLocal(id protocol.BrokerID, before protocol.Offset) {
	f.t.Helper()
	l := f.part(id).log
	state := l.TierState()
	f.must(l.SetTierState(log.TierState{End: state.End, Cleaned: before}))
	f.must(l.SetTierState(state))
}

// catchUp lets followers fetch from the leader until nothing is left, past their pauses after errors.
func (f *fleet) catchUp(leader protocol.BrokerID, followers ...protocol.BrokerID) {
	f.t.Helper()
	for range 5 {
		for _, id := range followers {
			f.retry(id, leader, 100*time.Millisecond)
		}
	}
}

// retry is exchange after some time has passed.
func (f *fleet) retry(follower, leader protocol.BrokerID, after time.Duration) {
	f.t.Helper()
	time.Sleep(after)
	f.brokers[follower].store.FlushDue()   // a log that was replaced waits for the flusher
	f.brokers[follower].store.Checkpoint() // a follower reports only a durable log start offset
	if s := f.brokers[follower].sessions[leader]; s != nil {
		s.Resume(time.Now())
	}
	f.exchange(follower, leader)
}

// expectLog checks a replica's log start offset, local start offset and log end offset.
func (f *fleet) expectLog(when string, id protocol.BrokerID, start, local, end protocol.Offset) {
	f.t.Helper()
	if o := f.part(id).Offsets(); o.LogStart != start || o.LocalStart != local || o.LogEnd != end {
		f.t.Fatalf("%s: broker %d has %+v, want start %d, local start %d, end %d", when, id, o, start, local, end)
	}
}

// firstOffset is the offset of the first batch that a consumer gets.
func (f *fleet) firstOffset(id protocol.BrokerID, from protocol.Offset) (protocol.Offset, error) {
	var out log.ReadResult
	o := log.ReadOptions{From: from, MaxBytes: 1 << 20, AtLeastOne: true, CurrentEpoch: -1, LastFetchedEpoch: -1}
	if err := f.part(id).Read(o, &out); err != nil || out.Range.Source == nil {
		return protocol.NoOffset, err
	}
	defer out.Range.Source.Release()
	b := make([]byte, out.Range.Size)
	if _, err := out.Range.Source.ReadAt(b, out.Range.Position); err != nil {
		return protocol.NoOffset, err
	}
	return header(b).BaseOffset, nil
}

func (*fakeRemote) ExpiredBelow() protocol.Offset { return 0 }
