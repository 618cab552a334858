package tier

// This file copies records from the log into an object, and adds that to the catalog.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/base/mem"
	"ottla/internal/storage/catalog"
	"ottla/internal/storage/diskless/spool"
	"ottla/internal/storage/object"
	"ottla/internal/storage/prefix"
	"ottla/internal/storage/sabotage"
	"ottla/log"
	"ottla/protocol"
)

const (
	// putTimeout is the deadline of one object's upload, with the bucket's own retries.
	putTimeout   = 10 * time.Minute
	ownerTimeout = time.Minute
)

// uploadLimits is what all uploads share. Manager.mu guards it.
type uploadLimits struct {
	reserved mem.Account
	paidAt   time.Time // when the rate limit has paid for the uploads that have begun
	paidRate int64     // the limit by which paidAt was calculated

	// A failing store is probed by one upload at a time, so that each partition does not read an
	// object from its disk for nothing.
	failures int // in a row
	failure  *failure
	retryAt  time.Time
}

func (u *uploadLimits) admits(bytes int64, s Settings, now time.Time) bool {
	fits := u.reserved.Held() == 0 || u.reserved.Held()+bytes <= u.reserved.Limit(s.UploadMemoryBytes)
	return fits && !now.Before(u.retryAt) && !u.rateLimited(s, now)
}

func (u *uploadLimits) rateLimited(s Settings, now time.Time) bool {
	return s.CopyBytesPerSecond > 0 && now.Before(u.paidAt)
}

func (u *uploadLimits) begin(bytes int64, s Settings, now time.Time) {
	u.reserved.Add(bytes)
	if s.CopyBytesPerSecond <= 0 {
		return
	}
	// Step comes late by up to scanInterval, which must not lower the rate.
	if earliest := now.Add(-scanInterval); u.paidAt.Before(earliest) {
		u.paidAt = earliest
	}
	u.paidAt = u.paidAt.Add(time.Duration(float64(bytes) / float64(s.CopyBytesPerSecond) * float64(time.Second)))
	u.paidRate = s.CopyBytesPerSecond
}

// setRate makes a changed rate limit apply to the bytes that have not been paid for.
func (u *uploadLimits) setRate(rate int64, now time.Time) {
	if rate > 0 && u.paidRate > 0 && rate != u.paidRate && now.Before(u.paidAt) {
		u.paidAt = now.Add(time.Duration(float64(u.paidAt.Sub(now)) * float64(u.paidRate) / float64(rate)))
		u.paidRate = rate
	}
}

func (u *uploadLimits) end(bytes int64, err error, now time.Time) {
	u.reserved.Add(-bytes)
	if f, ok := errors.AsType[*failure](err); ok && f.cause == WaitStore {
		next := &failure{cause: WaitStore, err: f.err, since: now, last: now}
		if u.failure != nil {
			next.since = u.failure.since
		}
		u.failures++
		u.failure, u.retryAt = next, now.Add(backoff(u.failures))
	} else if err == nil {
		u.failures, u.failure, u.retryAt = 0, nil, time.Time{}
	}
}

// canUpload tells whether an upload is due, and would begin at the tiered end. The caller holds
// Manager.mu.
func (p *Partition) canUpload(now time.Time) bool {
	if !p.surveyed() || p.claim.needsReset || p.backlog.from != p.backlog.entry.End {
		return false
	}
	due, _ := p.uploadDue(now)
	return due && !p.awaitsSpool(now)
}

// uploadBytes returns the most that the next object holds. The caller holds Manager.mu.
func (p *Partition) uploadBytes() int64 {
	return max(min(p.backlog.stableBytes, p.m.settings.ObjectBytes, p.spooledBytes()), p.backlog.head.size)
}

// upload is the plan for one object.
type upload struct {
	survey
	maxBytes  int64
	lag       copyLag
	producers []byte // as of survey.from
	cut       bool   // the object is full, and more records were due

	spooled *spool.Reader
	target  protocol.Offset // see disklessState
}

func (p *Partition) prepareUpload(now time.Time) func() error {
	m := p.m
	u := &upload{survey: p.backlog.survey, maxBytes: p.uploadBytes(), producers: p.currentTail().producers}
	if !p.uploadsAtOnce() {
		u.lag = copyLagOf(u.log.Config().Tiering)
	}
	if u.log.Config().Tiering.CopyDisabled {
		u.stable = min(u.stable, u.disklessEnd)
	}
	u.spooled, u.target = m.spool.NewReader(p.diskless.queue), p.diskless.target
	m.uploads.begin(u.maxBytes, m.settings, now)
	m.rewrites.yieldTo(u.maxBytes)
	return func() error {
		err := p.runUpload(u)
		if p.ctx.Err() != nil {
			err = errOvertaken
		}
		m.mu.Lock()
		defer m.mu.Unlock()
		m.uploads.end(u.maxBytes, err, time.Now())
		return err
	}
}

func (p *Partition) generation() (prefix.Generation, error) {
	ctx, cancel := context.WithTimeout(p.ctx, ownerTimeout)
	defer cancel()
	g, err := p.m.o.Owner.Generation(ctx)
	return g, failed(WaitStore, err)
}

func (p *Partition) runUpload(u *upload) error {
	g, err := p.generation()
	if err != nil {
		return err
	}
	nextID, retireAll := p.m.jobIDs(u.claim, g)
	defer retireAll()

	f, err := p.put(u, nextID())
	if err != nil {
		return err
	}
	err = p.commit(u.claim, catalog.Request{Op: catalog.Add, Ranges: []object.Range{f.Range}}, func() {
		p.tail.set(&tail{end: f.Next, producers: f.Producers})
		p.diskless.dueSince = time.Time{}
		if !u.cut {
			p.backlog.progressAt = time.Time{} // it keeps up, even if the next upload is due already
		}
	})
	if err == nil {
		p.m.metrics.uploadedObjects.Inc()
		p.m.metrics.uploadedBytes.Add(float64(f.Size()))
	}
	return err
}

// put builds the object and stores it.
func (p *Partition) put(u *upload, id object.ID) (*object.Footer, error) {
	w, err := object.NewWriter(p.lead.Partition, u.from, u.producers)
	if err != nil {
		return nil, failed(WaitDamaged, err)
	}
	defer w.Close()
	meta := object.Meta{ID: id, ProducerExpirationMs: u.log.Config().ProducerExpirationMs}
	if meta.Next, err = u.copyTo(p.ctx, w); err == nil {
		meta.Aborted, err = u.log.AbortedBetween(u.from, meta.Next)
	}
	meta.Epochs = u.log.LeaderEpochs()
	if !u.log.Config().TrustsTimestamps { // an earlier release could not read it
		arrival := u.log.Arrival(u.from, meta.Next)
		meta.ArrivedMs, meta.LateMs = arrival.LastMs, arrival.LateMs
	}
	// A later leadership may have truncated the log, and written other records, during the reads.
	if _, over := p.lead.Leader.Offsets(); over != nil {
		return nil, over
	}
	if err != nil {
		return nil, overtakenIfDeleted(fmt.Errorf("read the log from offset %d: %w", u.from, err))
	}
	if meta.Next == u.from {
		return nil, errOvertaken
	}
	f, err := w.Finish(meta)
	if err != nil {
		return nil, err
	}
	if sabotage.On(sabotage.TierAnnouncesEarly) {
		if err := p.lead.Leader.Announce(log.TierState{End: f.Next, Cleaned: u.entry.Cleaned}); err != nil {
			return nil, err
		}
	}
	ctx, cancel := context.WithTimeout(p.ctx, putTimeout)
	defer cancel()
	return f, failed(WaitStore, w.Put(ctx, p.m.o.Bucket))
}

// overtakenIfDeleted replaces the error of a read whose records have been deleted meanwhile.
func overtakenIfDeleted(err error) error {
	if errors.Is(err, kerr.OffsetOutOfRange) || errors.Is(err, kerr.OffsetMovedToTieredStorage) {
		return errOvertaken
	}
	return err
}
