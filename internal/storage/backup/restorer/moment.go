package restorer

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/internal/base/marker"
	"ottla/internal/meta/topicrestore"
	"ottla/internal/storage/backup/archive"
	"ottla/protocol"
)

// moment is a moment of the backup with its metadata.
type moment struct {
	*archive.Moment
	image *image.Image
}

// topic returns nil unless the moment has the whole topic.
func (m *moment) topic(name string) *image.Topic {
	if t := m.image.Topic(name); t != nil && !m.image.Restoring(t.ID) {
		return t
	}
	return nil
}

// formatTime prints a time so that --at takes it for the same moment.
func formatTime(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }

// openMoment returns the last moment at or before a time, or the newest for the zero time.
func (s *service) openMoment(ctx context.Context, at time.Time) (*archive.Archive, *moment, error) {
	if s.Image().StorageID() == "" {
		return nil, nil, protocol.Errorf(kerr.InvalidRequest, "The cluster has no backup, because %s has not been set. "+
			"A deleted topic may still be in `ottla trash list`.", marker.BackupEnable)
	}
	backup, err := archive.Open(ctx, s.store)
	if err != nil {
		return nil, nil, err
	}
	m, metadata, err := backup.Read(ctx, at)
	if err != nil {
		return nil, nil, err
	}
	return backup, &moment{m, metadata.Image.Live()}, nil
}

// chooseMoment returns a moment that has the request's topic. Without a time that is the last one.
func (s *service) chooseMoment(ctx context.Context, req topicrestore.Request) (*moment, error) {
	backup, m, err := s.openMoment(ctx, req.At)
	if err != nil || m.topic(req.Topic) != nil {
		return m, err
	}
	earlier, err := backup.LastWith(ctx, req.Topic, m.ID)
	if err != nil {
		return nil, err
	}
	exists := s.Image().Topic(req.Topic) != nil
	advice := "Check the name with `ottla backup list`, which lacks the topics that were excluded from the backup"
	switch {
	case !earlier.IsZero() && req.At.IsZero() && !exists:
		req.At = earlier
		return s.chooseMoment(ctx, req)
	case !earlier.IsZero():
		advice = fmt.Sprintf("It had been deleted by then. Use --at %s", formatTime(earlier))
	case exists:
		advice = "It was created after that. Choose a later time, or wait for the next moment"
	}
	return nil, protocol.Errorf(kerr.UnknownTopicOrPartition, "Topic %s did not exist at the moment %s. %s (%s).",
		req.Topic, formatTime(m.Time), advice, backup.Window())
}
