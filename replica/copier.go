package replica

import (
	"cmp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log"
	"ottla/log/producer"
	"ottla/protocol"
)

// Copier appends batches that have their offsets already, and come from a source: another cluster, the backup or
// another topic. It lasts for one leadership of this broker, as a Reader does. It is safe for concurrent use.
type Copier struct {
	partition *Partition
	epoch     protocol.LeaderEpoch
}

func (p *Partition) notCopied() error {
	return protocol.Errorf(kerr.PolicyViolation, "%s is not copied from a mirror's source", p.log.TopicPartition())
}

// currentEpoch returns the epoch that the leadership has come to.
func (c *Copier) currentEpoch() (protocol.LeaderEpoch, error) {
	epoch, err := c.partition.leads(protocol.NoLeaderEpoch)
	if !c.partition.leadsSince(c.epoch, epoch) {
		return protocol.NoLeaderEpoch, c.partition.notLeader()
	}
	return epoch, err
}

// Offsets tells where the partition stands. Epoch is -1 once the leadership is over.
func (c *Copier) Offsets() log.Offsets {
	offsets := c.partition.Offsets()
	if _, err := c.currentEpoch(); err != nil {
		offsets.Epoch, offsets.FirstEpoch = protocol.NoLeaderEpoch, protocol.NoLeaderEpoch
	}
	return offsets
}

// Append appends the source's batches at their offsets, and stamps the leader epoch on them in place. It ignores
// an incomplete batch at the end, keeps no reference, and does not wait for the commit. With catchingUp the flush
// gives way to producers' flushes. After an error the first batches may have been appended.
//
// Errors: NOT_ENOUGH_REPLICAS, and those of log.Log.AppendCopied.
func (c *Copier) Append(batches []byte, arrival log.Arrival, catchingUp bool) error {
	return c.append(batches, log.Client, arrival, catchingUp)
}

// AppendPointers is Append for batches of which the caller has replaced some by pointers. The source's own batches
// must have had none. If a storage epoch is too old, the error is NOT_ENOUGH_REPLICAS.
func (c *Copier) AppendPointers(batches []byte, arrival log.Arrival, catchingUp bool) error {
	return c.append(batches, log.Pointer, arrival, catchingUp)
}

func (c *Copier) append(batches []byte, origin log.Origin, arrival log.Arrival, catchingUp bool) error {
	p := c.partition
	o := log.AppendOptions{Origin: origin, AckAfterFlush: p.durable.Load(), Arrival: arrival}
	if catchingUp && len(batches) > smallFlushBytes {
		o.Lag = log.Moving
	}
	for len(batches) > 0 {
		var info log.AppendInfo
		var records int64
		err := c.write(&info, func(epoch protocol.LeaderEpoch) (err error) {
			o.Epoch = epoch
			records, err = p.log.AppendCopied(batches, o, &info)
			return err
		})
		if err != nil || info.Bytes == 0 {
			return err
		}
		p.bytesIn.Add(int64(info.Bytes))
		p.recordsIn.Add(records)
		batches = batches[info.StoredBytes:]
	}
	return nil
}

// write runs an append, which fills in info, as one with acks=all.
func (c *Copier) write(info *log.AppendInfo, appendIn func(protocol.LeaderEpoch) error) error {
	p := c.partition
	for {
		epoch, err := c.currentEpoch()
		if err != nil {
			return err
		}
		if p.flags.has(belowMinISR) {
			return p.errNotEnoughReplicas()
		}
		err = appendIn(epoch)
		if info.Bytes > 0 {
			p.noteAppend(info)
			p.requestFlush(false)
			return err
		}
		if err == nil || p.currentEpoch() == epoch {
			return err
		}
	}
}

// FollowLogStart raises the log start offset to the source's, as soon as the high watermark allows. Beyond the
// log end it first pads the log up to offset, which must then not lie inside a batch that is still to be appended.
//
// Errors: those of Append.
func (c *Copier) FollowLogStart(offset protocol.Offset) error {
	p := c.partition
	if _, err := c.currentEpoch(); err != nil || offset <= p.log.LogStartOffset() {
		return err
	}
	if end := p.log.LogEndOffset(); offset > end {
		open, err := c.OpenTransactions()
		if err != nil {
			return err
		}
		if err := c.Append(log.Padding(end, offset, open), log.Arrival{}, false); err != nil {
			return err
		}
	}
	if config := p.log.Config(); !config.Copied() || config.Mirror.Forced {
		return p.notCopied()
	}
	p.mu.Lock()
	if !p.leadsSince(c.epoch, p.currentEpoch()) {
		p.mu.Unlock()
		return p.notLeader()
	}
	p.sourceStart = max(p.sourceStart, offset)
	high := protocol.Offset(p.highWatermark.Load())
	p.mu.Unlock()
	return p.followSourceStart(min(offset, high))
}

// SkipTo moves the log end to offset, over a gap at the source's end. A lower offset changes nothing.
//
// Errors: those of Append.
func (c *Copier) SkipTo(offset protocol.Offset) error {
	if _, err := c.currentEpoch(); err != nil || offset <= c.partition.log.LogEndOffset() {
		return err
	}
	return c.Append(log.Padding(offset-1, offset, nil), log.Arrival{}, false)
}

// OpenTransactions returns the producers that have a transaction open at the log end, the oldest first.
func (c *Copier) OpenTransactions() ([]producer.Info, error) {
	open, err := c.partition.log.OpenTransactions()
	if _, err := c.currentEpoch(); err != nil {
		return nil, err
	}
	slices.SortFunc(open, func(a, b producer.Info) int { return cmp.Compare(a.TxnFirst, b.TxnFirst) })
	return open, err
}

// Pause is how long a copier that is catching up should wait before its next fetch. See log.Log.CopyPause.
func (c *Copier) Pause() time.Duration { return c.partition.log.CopyPause() }

// Diskless reports whether new records belong in shared objects.
func (c *Copier) Diskless() bool { return c.partition.log.Config().Diskless.Enabled }
