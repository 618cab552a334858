package restorer

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/internal/base/marker"
	"ottla/internal/meta/topicrestore"
	"ottla/internal/storage/backup/archive"
	"ottla/protocol"
)

// searchTimeout bounds the search for a moment that has a topic.
const searchTimeout = 20 * time.Second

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
	m, err := readMoment(ctx, backup, at)
	return backup, m, err
}

func readMoment(ctx context.Context, backup *archive.Archive, at time.Time) (_ *moment, err error) {
	var m *archive.Moment
	if at.IsZero() {
		m, err = backup.Newest(ctx)
	} else {
		m, err = backup.At(ctx, at)
	}
	if err != nil {
		return nil, err
	}
	metadata, err := m.Metadata(ctx)
	if err != nil {
		return nil, err
	}
	return &moment{m, metadata.Image.Live()}, nil
}

// chooseMoment returns a moment that has the request's topic. Without a time that is the last one.
func (s *service) chooseMoment(ctx context.Context, req topicrestore.Request) (*moment, error) {
	backup, m, err := s.openMoment(ctx, req.At)
	if err != nil || m.topic(req.Topic) != nil {
		return m, err
	}
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	earlier, err := lastMomentWith(ctx, backup, req.Topic, m.Time)
	exists := s.Image().Topic(req.Topic) != nil
	advice := "Check the name, and choose a time at which the topic existed with --at"
	switch {
	case err != nil && !errors.Is(err, context.DeadlineExceeded):
		return nil, err
	case err != nil && earlier != nil:
		advice = fmt.Sprintf("The search for its last moment timed out. It existed at %s, so use --at with that or "+
			"a later time", formatTime(earlier.Time))
	case err != nil:
		advice = "The search for an earlier moment timed out. Choose a time at which the topic existed with --at"
	case earlier != nil && req.At.IsZero() && !exists:
		return earlier, nil
	case earlier != nil:
		advice = fmt.Sprintf("It had been deleted by then. Use --at %s", formatTime(earlier.Time))
	case exists:
		advice = "It was created after that. Choose a later time, or wait for the next moment"
	}
	return nil, protocol.Errorf(kerr.UnknownTopicOrPartition, "Topic %s did not exist at the moment %s. %s (%s).",
		req.Topic, formatTime(m.Time), advice, backup.Window())
}

// lastMomentWith returns the last moment before absent that has a topic, or nil. It goes back in doubling steps,
// which can miss a short-lived topic, and then bisects. With an error it returns the latest that it has found.
func lastMomentWith(ctx context.Context, backup *archive.Archive, topic string, absent time.Time) (*moment, error) {
	var found *moment
	low := backup.Window().Oldest
	step := time.Second
	for absent.Sub(low) > time.Millisecond {
		probe := low.Add(absent.Sub(low) / 2)
		if found == nil {
			probe = absent.Add(-min(step, absent.Sub(low)))
			step *= 2
		}
		m, err := readMoment(ctx, backup, probe)
		if err != nil {
			return found, err
		}
		if m.topic(topic) != nil {
			found, low = m, probe
		} else {
			absent = m.Time
		}
	}
	return found, nil
}
