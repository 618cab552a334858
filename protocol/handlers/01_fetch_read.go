package handlers

// This file is one pass of a Fetch over its partitions. Each is resolved to a local replica and read.

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/internal/ingest"
	"ottla/log"
	"ottla/log/purgatory"
	"ottla/log/segment"
	"ottla/protocol"
	"ottla/protocol/session"
	"ottla/protocol/wire"
)

// fetchRead is what a pass has found for one partition.
type fetchRead struct {
	asked  *session.Partition
	part   Partition // nil if it was not resolved
	result wire.FetchResult

	from    log.Range      // the records, pinned until they are sent or released
	omitted []segment.Span // the parts of from that are not sent
	inline  []byte         // the records, if from has no source any more
	counted int64          // bytes that count towards min_bytes

	waiters *purgatory.List // of part, for the isolation level
	seen    purgatory.Mark  // of waiters, before the read
	changes uint32          // likewise

	atEnd     bool // the fetcher has every record of the log, and waiters hears of the next one
	unchanged bool // the read was skipped (01_fetch_idle.go), and only waiters and seen are set
	included  bool // the response lists the partition
	readSource
}

// read reads every partition in the session's order, each within the bytes that the earlier ones have left. With
// canWait, it starts slow work in the background and adds it to f.found.io.
func (f *fetchCall) read(canWait bool) {
	f.reads, f.leaders, f.found = f.reads[:0], f.leaders[:0], fetchPass{}
	f.beginPass()
	f.beginIdlePass()
	name, allowed := "", false
	f.session.Each(func(p *session.Partition) {
		if p.Topic != name {
			name, allowed = p.Topic, p.Topic != "" && f.allowed(p.Topic)
		}
		f.reads = append(f.reads, fetchRead{asked: p})
		r := &f.reads[len(f.reads)-1]
		if allowed && f.idle.skip(r) {
			f.found.readable = true
			return
		}
		p.Idle = session.Idle{}
		topic, err := f.resolveTopic(p, allowed)
		if err == nil {
			r.part, err = f.findSource(r, topic)
		}
		if err == nil {
			f.found.readable = true
			err = f.readPartition(r, canWait)
		}
		if err != nil {
			f.fail(r, topic, err)
		}
	})
}

func (f *fetchCall) allowed(topic string) bool {
	return f.h.allowed(f.row, f.c, protocol.OpRead, protocol.Resource{Type: protocol.ResourceTopic, Name: topic})
}

// resolveTopic does not tell an unauthorized client whether a name exists. That an id is unknown is no secret.
func (f *fetchCall) resolveTopic(p *session.Partition, allowed bool) (*image.Topic, error) {
	switch {
	case p.Topic != "" && !allowed:
		return nil, kerr.TopicAuthorizationFailed
	case p.Err == kerr.UnknownTopicOrPartition && !p.ID.IsZero() && f.img.WithTrash().TopicByID(p.ID) == nil:
		return nil, kerr.UnknownTopicID // it is gone for good, and franz-go would wait for it without a word
	case p.Err != nil:
		return nil, p.Err
	}
	return f.img.TopicByID(p.ID), nil
}

// findReplica returns the local replica if it may be read: a leader, or from version 11 on also a follower (KIP-392).
func (f *fetchCall) findReplica(topic *image.Topic, partition int32) (Partition, error) {
	if f.c.Version < racksSince || partition < 0 || topic == nil || int(partition) >= len(topic.Partitions) {
		return f.h.leader(topic, true, partition)
	}
	p, err := f.h.Partitions.Readable(topic.ID, partition)
	return p, ingest.DeletedMeanwhile(err)
}

func (f *fetchCall) readPartition(r *fetchRead, canWait bool) error {
	r.waiters = r.part.Waiters()
	if f.scanner.Isolation == readCommitted {
		r.waiters = r.part.StableWaiters()
	}
	r.seen, r.changes = r.waiters.Mark(), r.waiters.Changes()
	if f.redirectToRack(r) {
		return nil
	}
	p := r.asked
	f.out = log.ReadResult{}
	o := log.ReadOptions{
		From: p.FetchOffset, MaxBytes: max(0, min(int(p.MaxBytes), f.maxBytes-f.found.bytes)),
		AtLeastOne: f.found.bytes == 0, Isolation: f.scanner.Isolation,
		CurrentEpoch: p.CurrentLeaderEpoch, LastFetchedEpoch: p.LastFetchedEpoch,
		OmitEmpty: true, Prefetch: canWait, Checked: f.scanner.Checked,
	}
	var answered bool
	var err error
	if f.c.Version >= batchesSince {
		answered, err = f.readFromSource(r, o)
	} else {
		answered, err = f.readMessages(r, o)
	}
	if answered || err != nil {
		return err
	}
	out, size := &f.out, f.out.Size()+len(r.inline)
	r.from, r.omitted = out.Range, out.Omitted
	r.counted = max(int64(size), min(out.Available, int64(p.MaxBytes)))
	f.setOffsets(r, out.Offsets, protocol.NoBroker)
	r.result.RecordsSize, r.result.Age = size, out.Age
	if f.scanner.Isolation == readCommitted && len(out.Aborted) > 0 {
		r.result.Aborted = out.Aborted
	}
	if d := out.Diverging; d.Found {
		r.result.DivergingEpoch = wire.EpochEnd{Epoch: d.Epoch, EndOffset: d.EndOffset, Told: true}
	}
	hasAll := p.FetchOffset == out.Offsets.LogEnd && p.FetchOffset == out.Offsets.LastStable
	r.atEnd = hasAll && !out.Diverging.Found && r.waiters == r.part.Waiters()

	f.found.bytes += size
	f.found.available += r.counted
	f.found.urgent = f.found.urgent || out.Partial || out.Diverging.Found
	if out.Prefetched != nil {
		f.found.io = append(f.found.io, out.Prefetched)
	}
	return nil
}

// redirectToRack names a replica in the consumer's rack instead of sending records, if there is one that it can reach.
func (f *fetchCall) redirectToRack(r *fetchRead) bool {
	if f.rack == "" || r.staysHere {
		return false
	}
	closest := r.part.Closest(f.rack, r.asked.FetchOffset)
	if closest == protocol.NoBroker || f.h.lacksListener(f.img, closest, f.c) {
		return false
	}
	f.found.urgent = true
	f.setOffsets(r, r.part.Offsets(), closest)
	return true
}

// setOffsets makes r's result one without records. preferred is a replica that is closer to the consumer, or NoBroker.
func (f *fetchCall) setOffsets(r *fetchRead, at log.Offsets, preferred protocol.BrokerID) {
	r.result = wire.FetchResult{
		Partition: r.asked.Index, HighWatermark: at.HighWatermark, LastStable: at.LastStable, LogStart: at.LogStart,
		PreferredReadReplica: preferred,
	}
	if f.scanner.Isolation == readCommitted {
		r.result.Aborted = noAborted
	}
}

// noAborted is an empty list on the wire, where nil is null.
var noAborted = []protocol.AbortedTransaction{}

// fail makes r's result an error.
func (f *fetchCall) fail(r *fetchRead, topic *image.Topic, err error) {
	code := codeForVersion(err, f.c.Version, fetchStorageErrorSince)
	f.c.Reply.SetError(code)
	r.result = wire.FailedFetch(r.asked.Index, code)
	switch code {
	case kerr.TopicAuthorizationFailed.Code, kerr.UnknownTopicOrPartition.Code, kerr.UnknownTopicID.Code:
		f.found.urgent = f.found.urgent || r.part != nil
	default:
		f.found.urgent = true
		r.result.Aborted = nil // as in Kafka: empty if the partition was not found, null if it could not be read
	}
	notLeader := errors.Is(err, kerr.NotLeaderForPartition)
	if topic != nil && f.c.Version >= leadersSince && (notLeader || errors.Is(err, kerr.FencedLeaderEpoch)) {
		r.result.CurrentLeader, f.leaders = f.h.currentLeader(f.leaders, topic.ID, r.asked.Index, f.c)
		if notLeader && r.part != nil && r.result.CurrentLeader.ID == f.h.Broker {
			r.result.CurrentLeader = wire.CurrentLeader{} // an unconfirmed leader: the client needs new metadata
		}
	}
}

// releaseRanges unpins the records of a pass that are not sent.
func (f *fetchCall) releaseRanges() {
	for i := range f.reads {
		if s := f.reads[i].from.Source; s != nil {
			s.Release()
		}
		f.reads[i].from, f.reads[i].omitted, f.reads[i].inline = log.Range{}, nil, nil
	}
}

// imageResolver is the metadata as sessions see it.
type imageResolver struct{ img *image.Image }

func (r *imageResolver) Version() int64 { return int64(r.img.Offset()) }

func (r *imageResolver) TopicName(id protocol.TopicID) string {
	if t := r.img.TopicByID(id); t != nil {
		return t.Name
	}
	return ""
}

func (r *imageResolver) Topic(name []byte) (string, protocol.TopicID) {
	if t := r.img.TopicNamed(name); t != nil {
		return t.Name, t.ID
	}
	return "", protocol.TopicID{}
}
