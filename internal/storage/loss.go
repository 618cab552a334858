package storage

import (
	"context"
	"time"

	"ottla/internal/storage/status"
	"ottla/protocol"
	"ottla/protocol/config"
)

// previewTimeout is short, because an operator waits for the answer while partitions are offline.
const previewTimeout = time.Minute

// previewLoss answers status.PreviewLoss. It returns nothing if the cluster uses no store.
func (s *Service) previewLoss(ctx context.Context, topic string) (out []status.Outlook, _ error) {
	img := s.o.Cluster.Image()
	t := img.Topic(topic)
	if t == nil || img.StorageID() == "" || img.IsInternal(topic) {
		return nil, nil
	}
	var offline []protocol.TopicIDPartition
	for n := range int32(len(t.Partitions)) {
		if t.Partitions[n].Leader == protocol.NoBroker {
			offline = append(offline, protocol.TopicIDPartition{ID: t.ID, Partition: n})
		}
	}
	ctx, cancel := context.WithTimeout(ctx, previewTimeout)
	defer cancel()
	outlooks, err := s.o.Tier.Outlooks(ctx, offline, config.Tiered(img.Config(config.Topic, topic)))
	for i, o := range outlooks {
		out = append(out, status.Outlook{
			Partition: offline[i].Partition, Start: int64(o.Kept.From), End: int64(o.Kept.Next),
			Unreadable: o.Unreadable, Committed: int64(o.Committed),
		})
		if !o.Journaled.IsZero() {
			out[i].JournaledMs = o.Journaled.UnixMilli()
		}
	}
	return out, err
}
