// Package purger empties the trash: when a topic's time is over, and before it fills a disk or the memory.
package purger

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/internal/base/retry"
	"ottla/internal/feature"
	"ottla/internal/meta/drain"
	"ottla/internal/meta/finding"
	"ottla/internal/meta/report"
	"ottla/internal/meta/trash"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/handlers"
)

const (
	checkInterval = time.Second
	failurePause  = 10 * time.Second
	noticeTime    = 24 * time.Hour // for which health mentions an early purge

	// memoryPerReplica gives the trash about an eighth of a memory limit, since an idle replica takes up to 8 KiB.
	memoryPerReplica = 64 << 10
)

type purger struct {
	host    *feature.Host
	awaited func() string
	metrics metrics

	lastEarlyPurge time.Time // belongs to follow
}

// Open returns the feature. It starts no goroutine before the first topic is in the trash.
// awaited names a topic in the trash that a transaction waits for, if there is one.
func Open(h *feature.Host, awaited func() string) feature.Feature {
	p := &purger{host: h, awaited: awaited, metrics: newMetrics(h.Metrics)}
	h.RunOnceUsed("trash", p.run, func(img *image.Image, _ *image.Delta) bool { return len(img.Trash()) > 0 })
	return feature.Feature{
		Follow: p.follow, Findings: p.findings, Report: p.reportLastCopies,
		Serve: func(o *handlers.Options) { o.ForeseeTrash = p.foresee },
	}
}

func (p *purger) follow(img *image.Image, d *image.Delta) {
	if len(d.Topics) == 0 {
		return
	}
	at, reason := img.LastEarlyPurge()
	for _, c := range d.Topics {
		if c.New == nil && c.Old.Trashed != nil && !at.Equal(p.lastEarlyPurge) {
			p.metrics.purgedEarly.Inc()
			p.host.Logger.Warn("purged a deleted topic from the trash before its time",
				"topic", c.Old.Trashed.Name, "topic_id", c.Old.ID.String(), "reason", reason)
		}
	}
	p.lastEarlyPurge = at
	p.metrics.topics.Set(float64(len(img.Trash())))
}

func (p *purger) run(ctx context.Context) error {
	for retry.Sleep(ctx, checkInterval) {
		if err := p.purge(ctx, p.host.Image()); err != nil && ctx.Err() == nil {
			p.host.Logger.Warn("cannot purge topics from the trash; retrying", "error", err)
			retry.Sleep(ctx, failurePause)
		}
	}
	return nil
}

func (p *purger) purge(ctx context.Context, img *image.Image) error {
	h, all := p.host, img.PurgeableTrash()
	if len(all) == 0 {
		return nil
	}
	keepMs := img.TrashMs(h.SettingsIn(img))
	now := time.Now()
	minAgeMs := now.UnixMilli() - h.Logs.Downtime().ExpiredBeforeMs(now.UnixMilli(), keepMs)
	expired := all[0].Trashed.Age(now).Milliseconds() >= minAgeMs
	if (expired || len(all) > trash.MaxTopics) && img.FirstUnfenced() == h.ID {
		expire := trash.Change{Request: trash.Request{Action: trash.Expire}, MinAgeMs: minAgeMs}
		if err := h.Decide(ctx, expire.Envelope()); err != nil {
			return err
		}
	}
	if ids := beyondMemory(all, h.ID, h.Budgets.Memory.Limit); len(ids) > 0 {
		return p.purgeEarly(ctx, ids, fmt.Sprintf("the trash had too many partitions for the memory of node %d", h.ID))
	}
	if h.Replicas.Deleting() {
		return nil
	}
	return p.purgeEarly(ctx, h.Logs.Surplus(idsOf(all)), fmt.Sprintf("a disk of node %d was running out of space", h.ID))
}

func (p *purger) foresee(req trash.Request) trash.Answer {
	return trash.Answer{Risks: p.risks(req), Expiry: p.expiry(req)}
}

// expiry counts what a restore's retention would delete. It leaves out a partition that it cannot count.
func (p *purger) expiry(req trash.Request) (count trash.Expiry) {
	img := p.host.Image()
	t := img.TopicByID(req.ID)
	if t == nil || req.RetentionMs == nil || *req.RetentionMs < 0 || p.host.Replicas == nil {
		return count
	}
	v := p.host.SettingsIn(img)
	v.Override = img.Config(config.Topic, t.Name)
	if config.UntilFinished(v.Override) || !slices.Contains(v.List("cleanup.policy"), "delete") {
		return trash.Expiry{Partitions: len(t.Partitions)}
	}
	for index := range int32(len(t.Partitions)) {
		leader, err := p.host.Replicas.Leader(t.ID, index)
		if err != nil {
			continue
		}
		offsets := leader.Offsets()
		kept, err := leader.OffsetForArrival(time.Now().UnixMilli() - *req.RetentionMs)
		if err != nil {
			continue
		}
		count.Partitions++
		count.Records += int64(offsets.HighWatermark - offsets.LogStart)
		count.Expired += int64(max(kept-offsets.LogStart, 0))
	}
	return count
}

// risks applies the rules of purge and of the controller to the trash as it would be after a deletion.
func (p *purger) risks(req trash.Request) map[string]string {
	h, img, risks := p.host, p.host.Image(), map[string]string{}
	spare := h.SettingsIn(img).Int("ottla.partitions.max") - int64(img.Live().PartitionCount())
	var added []*image.Topic
	var doubled protocol.TopicID
	for _, name := range slices.Compact(slices.Sorted(slices.Values(req.Deleting))) {
		t := img.Live().Topic(name)
		if t == nil {
			continue
		}
		if refusal := img.TrashRefusal(t); refusal != "" {
			risks[name] = refusal
			continue
		}
		added = append(added, t)
		if !req.Replace && int64(len(t.Partitions)) > spare {
			risks[name] = "ottla.partitions.max leaves the trash no room once a producer creates the name again"
		}
		if req.Replace && req.ID.IsZero() {
			doubled = t.ID // stands in for the size of the backup's version
		}
	}
	slices.SortFunc(added, func(a, b *image.Topic) int { return slices.Compare(a.ID[:], b.ID[:]) }) // as in the trash
	all := slices.Concat(img.PurgeableTrash(), added)
	all = slices.DeleteFunc(all, func(t *image.Topic) bool { return t.ID == req.ID })
	note := func(ids []protocol.TopicID, format string, number any) {
		for _, id := range ids {
			if t := img.Live().TopicByID(id); t != nil {
				risks[t.Name] = fmt.Sprintf(format, number)
			}
		}
	}
	note(idsOf(all[:max(len(all)-trash.MaxTopics, 0)]), "the trash holds at most %d topics", trash.MaxTopics)
	note(beyondMemory(all, h.ID, h.Budgets.Memory.Limit), "node %d lacks the memory for so many partitions in the trash", h.ID)
	note(h.Logs.ForeseeSurplus(idsOf(all), doubled), "a disk of node %d is short of space, so the trash is purged at once", h.ID)
	return risks
}

func idsOf(topics []*image.Topic) (ids []protocol.TopicID) {
	for _, t := range topics {
		ids = append(ids, t.ID)
	}
	return ids
}

// beyondMemory returns the topics on a broker for which newer ones have left no memory, oldest first. The newest topic
// stays whatever its size, because it has fitted before its deletion. A limit of 0 is none.
func beyondMemory(all []*image.Topic, broker protocol.BrokerID, limitBytes int64) (ids []protocol.TopicID) {
	if limitBytes == 0 {
		return nil
	}
	left := limitBytes / memoryPerReplica
	for _, t := range slices.Backward(all) {
		before := left
		for n := range t.Partitions {
			if slices.Contains(t.Partitions[n].Replicas, broker) {
				left--
			}
		}
		if before <= 0 && left < before {
			ids = append(ids, t.ID)
		}
	}
	slices.Reverse(ids)
	return ids
}

func (p *purger) purgeEarly(ctx context.Context, ids []protocol.TopicID, reason string) error {
	for _, id := range ids {
		change := trash.Change{Request: trash.Request{Action: trash.Purge, ID: id}, Reason: reason}
		if err := p.host.Decide(ctx, change.Envelope()); err != nil && !errors.Is(err, kerr.UnknownTopicID) {
			return err // an unknown id means that another broker was first
		}
	}
	return nil
}

func (p *purger) findings(_ context.Context, _ bool, mayDescribe feature.DescribeCheck) (found []finding.Raised) {
	if topic := p.awaited(); topic != "" {
		if !mayDescribe(protocol.Resource{Type: protocol.ResourceTopic, Name: topic}) {
			topic = "(hidden)"
		}
		found = append(found, finding.TrashBlocking.At(int32(p.host.ID), "a transaction cannot end, and blocks its "+
			"producer, because the deleted topic %s has an unavailable partition", topic))
	}
	if at, reason := p.host.LiveImage().LastEarlyPurge(); reason != "" && time.Since(at) < noticeTime {
		last := fmt.Sprintf("at %s, because %s", at.UTC().Format(time.RFC3339), reason)
		f := finding.TrashPurged.At(finding.NoNode, "deleted topics were purged from the trash before their time")
		f.Detail = "last " + last
		found = append(found, f.Past(last))
	}
	return found
}

func (p *purger) reportLastCopies(to *report.Node, img *image.Image, _ feature.DescribeCheck) {
	leaving := drain.Decommissioned(p.host.SettingsIn(img))
	stays := func(id protocol.BrokerID) bool { return !slices.Contains(leaving, id) }
	marked := !stays(p.host.ID)
	for _, t := range img.Trash() {
		for _, state := range t.Partitions {
			safe := marked && slices.ContainsFunc(state.ISR, stays)
			if !safe && slices.Contains(state.ISR, p.host.ID) {
				to.Trash.LastCopies++
			}
		}
	}
}
