package restore

// This file adds the objects that the journal lacks to the catalog.

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"ottla/controller/image"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/catalog"
	"ottla/internal/storage/object"
	"ottla/protocol"
	"ottla/protocol/config"
)

// relist completes the entries of all tiered partitions, from one listing of the store.
func (p *plan) relist(ctx context.Context) error {
	topic := p.image.Catalog()
	if topic == nil || p.inspection == journalOnly {
		return nil
	}
	if err := p.listObjects(ctx); err != nil {
		return err
	}
	for t := range p.image.Topics() {
		if !config.Tiered(p.image.Config(config.Topic, t.Name)) {
			continue
		}
		shard := protocol.TopicIDPartition{ID: topic.ID, Partition: catalog.ShardOf(t.ID, len(topic.Partitions))}
		for n := range int32(len(t.Partitions)) {
			id := protocol.TopicIDPartition{ID: t.ID, Partition: n}
			if err := p.relistPartition(ctx, shard, id, p.objects[id]); err != nil {
				return fmt.Errorf("list the objects of %s-%d: %w", t.Name, n, err)
			}
		}
	}
	for _, replay := range p.catalogs { // the entries of other topics must not spoil their shard
		p.incomplete = replay.ForgetCorrupt() || p.incomplete
	}
	return nil
}

func (p *plan) listObjects(ctx context.Context) error {
	p.objects = map[protocol.TopicIDPartition][]bucket.Info{}
	return bucket.Each(ctx, p.o.Bucket, object.KeyPrefix, func(info bucket.Info) {
		if id, _, _, ok := object.ParseKey(info.Key); ok {
			p.objects[id] = append(p.objects[id], info)
		}
	})
}

func (p *plan) relistPartition(ctx context.Context, shard, id protocol.TopicIDPartition, objects []bucket.Info) error {
	replay := p.catalogs[shard]
	if replay == nil {
		replay = catalog.NewReplay()
	}
	e, err := replay.Do(ctx, catalog.Request{Op: catalog.Describe, Partition: id})
	if err != nil && !errors.Is(err, catalog.ErrCorrupt) {
		return err
	}
	if err == nil && e.MetadataOffset >= 0 && !slices.ContainsFunc(objects, e.Lacks) {
		return nil
	}
	p.catalogs[shard], p.incomplete = replay, p.incomplete || err != nil
	epoch := p.image.Partition(id.ID, id.Partition).LeaderEpoch
	ev := catalog.Evidence{Objects: objects, MaxEpoch: epoch + image.EpochGap/2, Rewound: p.image.RewoundGeneration()}
	if last, known := p.view.Position(id); known && last.LeaderEpoch <= ev.MaxEpoch {
		ev.Logs = []catalog.Log{{End: last.HighWatermark, Epochs: last.Epochs, DeletedBelow: last.LogStart}}
	}
	claim := catalog.Request{
		Op: catalog.Claim, Partition: id, LeaderEpoch: max(epoch, e.LeaderEpoch),
		Activation: p.image.TieringActivations(p.image.TopicByID(id.ID).Name),
	}
	_, err = catalog.Relist(ctx, replay, p.o.Bucket, claim, func(*catalog.Entry) (catalog.Evidence, error) {
		return ev, nil
	})
	return err
}
