package log

import (
	"errors"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/base/mem"
	"ottla/log/batch"
	"ottla/log/producer"
	"ottla/log/sabotage"
	"ottla/log/segment"
	"ottla/protocol"
)

// Append adds records to the end of the log and tells in info what it did. It returns once they are readable, and in the page cache unless they are Awaited; DurableEndOffset follows later. The bytes of
// records are patched in place (offsets, epoch, append time) and not kept. It allocates nothing in steady state.
//
// Errors: those of batch.Single and batch.Validate (info.RecordErrors lists the records), MESSAGE_TOO_LARGE, RECORD_LIST_TOO_LARGE, those of producer.State.Check,
// INVALID_TXN_STATE for a batch that would begin a transaction without the Guard of a check, or after its end; NOT_LEADER_OR_FOLLOWER for an epoch older than the log's, OFFSET_OUT_OF_RANGE for a replica's batch that does not follow the end, KAFKA_STORAGE_ERROR (also for want of room, which
// comes back: Kafka's clients retry it). POLICY_VIOLATION while the topic is mirrored, except for a Replica.
func (l *Log) Append(records []byte, o AppendOptions, info *AppendInfo) error {
	if err := l.ensure(); err != nil {
		return err
	}
	info.reset(l.start.log())
	if o.Origin == Client || o.Origin == Pointer {
		if err := l.admits(o.role); err != nil { // before any complaint about the batch
			return err
		}
		if err := l.dir().room.refused(len(records)); err != nil {
			return err
		}
	}
	c := l.config.Load()
	if o.Origin == Replica {
		if c.Copied() && !c.Mirror.Forced { // a forced promotion waits for the followers
			if err := l.dir().room.admitMirrored(records); err != nil {
				return err
			}
		}
		l.flushing.lag.Store(uint32(o.Lag))
		l.cache.standby.Store(o.Standby)
		return l.appendReplica(records, o, c, info)
	}
	var h batch.Header
	now := nowMs()
	records, err := l.prepare(records, &h, o, c, now, info)
	if err != nil {
		if o.Checker != nil && mayBeStored(err, &h, info) {
			return l.answerRefused(err, &h, o, info)
		}
		return err
	}
	if err := l.appendOne(records, &h, o, c, now, info); err != nil {
		l.dir().report()
		return err
	}
	if !info.Duplicate {
		l.appended(c, len(records))
	}
	return nil
}

// prepare is what can be done before the lock: checks, and the rewriting that the topic's configuration demands. The batch that is to be written is returned.
func (l *Log) prepare(records []byte, h *batch.Header, o AppendOptions, c *Config, now int64, info *AppendInfo) ([]byte, error) {
	switch o.Origin {
	case Internal:
		return records, l.checkInternal(records, h)
	case Pointer:
		return records, pointers{l}.prepare(records, h, c, now, info)
	}
	records, err := batch.Single(records, h)
	if err != nil {
		info.LogStartOffset = protocol.NoOffset // Kafka refuses this before it looks at the partition
		return nil, err
	}
	if err := l.checkSize(h, c); err != nil {
		return nil, err
	}
	if err := l.validate(records, h, o.Checker, c, now, info); err != nil {
		return nil, err
	}
	if c.Recompress && c.Codec != h.Attributes.Codec() {
		if records, err = batch.Recompress(records, c.Codec, c.Level, batch.MaxDecompressed); err != nil {
			return nil, err
		}
		if err := batch.ParseHeader(records, h); err != nil {
			return nil, err
		}
		if err := l.checkSize(h, c); err != nil {
			return nil, err
		}
	}
	if c.Timestamps.LogAppendTime {
		batch.StampLogAppendTime(records, now)
		h.MaxTimestamp, info.LogAppendTime = now, now
	}
	return records, nil
}

func (l *Log) checkInternal(records []byte, h *batch.Header) error {
	if err := batch.ParseHeader(records, h); err != nil {
		return err
	}
	if h.Size() != len(records) || !batch.CheckCRC(records) {
		return protocol.Errorf(kerr.CorruptMessage, "internal append to %s is not exactly one valid record batch", l.tp)
	}
	if h.Attributes.Pointer() {
		return pointers{l}.foreign()
	}
	return nil
}

func (l *Log) checkSize(h *batch.Header, c *Config) error {
	switch {
	case h.Size() > c.MaxMessageBytes:
		return protocol.Errorf(kerr.MessageTooLarge, "the record batch size in the append to %s is %d bytes which exceeds the maximum configured value of %d", l.tp, h.Size(), c.MaxMessageBytes)
	case int64(h.Size()) > c.SegmentBytes:
		return protocol.Errorf(kerr.RecordListTooLarge, "message batch size is %d bytes in append to partition %s, which exceeds the maximum configured segment size of %d", h.Size(), l.tp, c.SegmentBytes)
	}
	return nil
}

// validate checks the batch before anything is written.
func (l *Log) validate(records []byte, h *batch.Header, checker batch.Checker, c *Config, now int64,
	info *AppendInfo,
) error {
	// Half of what the node can decompress in one piece, unless the topic takes larger batches anyway.
	largest := min(int64(c.MaxMessageBytes), batch.MaxDecompressed)
	limit := int(max(mem.Share(16, batch.MaxDecompressed), mem.Share(8, largest)))
	err := batch.Validate(records, h, batch.ValidateOptions{
		Partition: l.tp, KeysRequired: c.Compact, Now: now, Timestamps: c.Timestamps, MaxDecompressed: limit,
		MaxRecordBytes: c.MaxRecordBytes, TrustHeader: c.TrustHeader && !c.Recompress, Checker: checker,
	})
	if err == nil {
		return nil // before the variable that follows, which is allocated
	}
	if limit < batch.MaxDecompressed && errors.Is(err, kerr.MessageTooLarge) {
		return protocol.Errorf(kerr.MessageTooLarge, "the record batch for %s decompresses to more than the broker's "+
			"memory limit allows (at most %d bytes); send smaller batches, or give the broker more memory", l.tp, limit)
	}
	var rejected *batch.RecordErrors
	if errors.As(err, &rejected) {
		info.RecordErrors = append(info.RecordErrors, rejected.Records...)
	}
	return err
}

// appendOne is the part under the lock: sequence, offset, bytes.
func (l *Log) appendOne(records []byte, h *batch.Header, o AppendOptions, c *Config, now int64, info *AppendInfo) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.mayAppend(&o, o.Epoch); err != nil {
		return err
	}
	if m := o.marker; m != nil {
		if err := l.producers.CheckMarker(m.ProducerID, m.ProducerEpoch, m.CoordinatorEpoch, m.Version); err != nil && !sabotage.On(sabotage.MarkerTwice) {
			return err
		}
	}
	if h.HasProducer() && !h.Attributes.Control() {
		verdict, original, err := l.producers.Check(h, l.proof(&o))
		if err != nil {
			return err
		}
		if verdict == producer.Duplicate {
			info.duplicates(original)
			return nil
		}
		if err := l.admitProducer(h, o.Floods, now); err != nil {
			return err
		}
		l.producers.Resume(h)
	}
	size := len(records)
	if o.Origin == Pointer {
		var err error
		if size, err = (pointers{l}).admitOne(records, h, &o); err != nil {
			return err
		}
	}
	base := protocol.Offset(l.end.Load())
	batch.Place(records, base, o.Epoch)
	h.BaseOffset, h.LeaderEpoch = base, o.Epoch
	active, err := l.room(int64(len(records)), h, c, now, now)
	if err != nil {
		return err
	}
	arrival := arrivalAt(now, h.MaxTimestamp)
	if err := l.markArrivals(h.MaxTimestamp, arrival); err != nil {
		return err
	}
	if err := l.write(active, records, o, now); err != nil {
		return err
	}
	l.arrivals.add(h.NextOffset(), arrival, *l.segments.Load(), now)
	l.noteLateness(arrival)
	l.added(active, h, records, c, now)
	if m := o.marker; m != nil {
		l.producers.MarkerWritten(m.ProducerID, m.ProducerEpoch, m.Version)
	}
	info.BaseOffset, info.NextOffset, info.Bytes, info.StoredBytes = base, h.NextOffset(), size, len(records)
	return nil
}

func (l *Log) proof(o *AppendOptions) producer.Proof {
	return producer.Proof{Needed: !o.Unverified, Guard: uint64(o.Guard), Bumps: o.Bumps, RestartsAt: o.RestartsAt}
}

// duplicates gives a retried batch the answer of its original.
func (i *AppendInfo) duplicates(original producer.Entry) {
	i.Duplicate, i.BaseOffset, i.NextOffset = true, original.FirstOffset(), original.LastOffset+1
	i.LogAppendTime = original.Timestamp // as Kafka, under CreateTime too
}

// mayAppend checks that the writer may append batches of an epoch. The caller holds mu.
func (l *Log) mayAppend(o *AppendOptions, epoch protocol.LeaderEpoch) error {
	if o.Origin == Replica {
		return l.writable(epoch)
	}
	if err := l.leads(epoch); err != nil {
		return err
	}
	return l.admits(o.role)
}

// leads checks that the leader of an epoch may append. The caller holds mu.
func (l *Log) leads(epoch protocol.LeaderEpoch) error {
	if err := l.writable(epoch); err != nil {
		return err
	}
	if epoch >= 0 && epoch < l.reign {
		return l.over(epoch)
	}
	return nil
}

// over is the error of a leadership that has a successor.
func (l *Log) over(epoch protocol.LeaderEpoch) error {
	return protocol.Errorf(kerr.NotLeaderForPartition, "leader epoch %d of %s has been superseded", epoch, l.tp)
}

// writable is called under mu.
func (l *Log) writable(epoch protocol.LeaderEpoch) error {
	if err := l.Err(); err != nil {
		return storageError(err)
	}
	if l.reshaping {
		return protocol.Errorf(kerr.NotLeaderForPartition, "%s is being truncated", l.tp)
	}
	if epoch >= 0 && epoch < l.epochs.latest() {
		return protocol.Errorf(kerr.NotLeaderForPartition, "leader epoch %d of %s has been superseded by epoch %d",
			epoch, l.tp, l.epochs.latest())
	}
	return nil
}

// write puts bytes of whole batches at the active segment's end. What a failed write leaves is cut off again. A full disk, or no descriptor left, is an answer to the client; anything else, and a
// cut that fails, takes the whole directory offline. The caller holds mu.
func (l *Log) write(active *segment.Segment, records []byte, o AppendOptions, now int64) error {
	c := l.config.Load() // as SetConfig has left it by now
	later := o.Awaited && c.Durable
	var err error
	switch {
	case !later:
		l.cache.wroteAtOnce(len(records))
		err = active.Write(records, false)
	case !l.bypassesCache(c, len(records), now):
		err = active.WriteLater(records, l.dir().room.leastReservation(active.Size()+int64(len(records))))
	case o.Standby || !l.cache.hasReaders(now):
		err = active.WriteDirect(records)
	default:
		err = active.WriteDirectWithTail(records)
	}
	if err == nil {
		return nil
	}
	if segment.Torn(err) || !passing(err) {
		l.dir().failed(err)
	}
	return storageError(err)
}

// added makes a written batch part of the log, in this order: index, epoch, producer, position, log end. The caller holds mu.
func (l *Log) added(active *segment.Segment, h *batch.Header, b []byte, c *Config, now int64) {
	active.Added(h, c.IndexIntervalBytes)
	l.epochs.assign(h.LeaderEpoch, h.BaseOffset)
	l.epochs.begun = true
	l.applied(active, h, b, lastSeenMs(h, c, now))
	l.recent.add(appended, active, h.NextOffset(), active.Size())
	l.appends += int64(h.Count)
	l.asFound = false
	l.end.Store(int64(h.NextOffset()))
	l.grown(h.Size(), c)
	if c.Durable && Lag(l.flushing.lag.Load()) == Current {
		l.dir().flusher.gather.appended(h.Size())
	}
}

// flushDelay is how long an append that nobody waits for may stay in the page cache alone.
const flushDelay = 5 * time.Millisecond

// appended calls the flusher as the configuration demands, and counts. No lock is held.
func (l *Log) appended(c *Config, bytes int) {
	l.dir().metrics().appended(bytes)
	l.dir().room.appended()
	if l.arrivals.isUrgent.Load() {
		l.CheckLocalRetention()
	}
	if l.dir().store.mustUnpin() {
		l.syncAndUnpin()
	}
	f := l.dir().flusher
	switch {
	case c.Durable:
		l.writeEarly(int64(bytes))
		f.touch(l, f.after(flushDelay))
	case c.FlushMessages < math.MaxInt64 && l.unflushed() >= c.FlushMessages:
		f.touch(l, urgent)
	case l.flushing.rolled.Load() && l.flushing.rolled.Swap(false):
		f.touch(l, f.after(flushDelay))
	case c.FlushMs < math.MaxInt64:
		f.touch(l, f.after(time.Duration(min(c.FlushMs, math.MaxInt64/int64(time.Millisecond)))*time.Millisecond))
	}
}

func (l *Log) unflushed() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.appends
}

// RequestFlush says that a reply or a consumer waits for what was appended. The flush begins at once, or at the end
// of an open commit window: followers and consumers would otherwise close every window.
func (l *Log) RequestFlush() {
	if l.loaded.Load() && l.durable.Load() < l.end.Load() {
		f := l.dir().flusher
		f.touch(l, f.window.deadline(f.after(0)))
	}
}

// WantFlush is RequestFlush by a caller who comes to Store.Settle when it has nothing more to append: nobody is woken meanwhile.
func (l *Log) WantFlush() {
	if l.loaded.Load() && l.durable.Load() < l.end.Load() {
		l.dir().flusher.want(l)
	}
}
