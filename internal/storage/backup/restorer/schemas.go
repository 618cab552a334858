package restorer

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/group"
	"ottla/group/runtime"
	"ottla/group/share/state"
	"ottla/internal/meta/topicrestore"
	"ottla/internal/storage/backup/archive"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/audit"
)

// Peers are the parts of the broker that take the positions and the schemas of a restored topic.
type Peers struct {
	Groups *group.Coordinator
	Shares *state.Client
	// Schemas is registry.Parts.RestoreSchemas.
	Schemas func(context.Context, audit.Client, topicrestore.SchemasRequest,
		func(apply func(runtime.Record) error) error) (topicrestore.SchemasAnswer, error)
}

// askSchemas implements handlers.Options.RestoreSchemas.
func (s *service) askSchemas(
	by topicrestore.Caller, client audit.Client, req topicrestore.SchemasRequest,
	done func(topicrestore.SchemasAnswer, error),
) {
	if err := s.start(func(ctx context.Context) { done(s.restoreSchemas(ctx, by, client, req)) }); err != nil {
		done(topicrestore.SchemasAnswer{}, err)
	}
}

func (s *service) restoreSchemas(
	ctx context.Context, by topicrestore.Caller, client audit.Client, req topicrestore.SchemasRequest,
) (answer topicrestore.SchemasAnswer, err error) {
	if err := s.catchUp(ctx); err != nil {
		return answer, err
	}
	img := s.Image()
	t, _ := img.SwapFor(req.Topic)
	t = cmp.Or(t, img.Live().Topic(req.Topic))
	if t == nil {
		return answer, protocol.Errorf(kerr.UnknownTopicOrPartition, "Topic %s does not exist.", req.Topic)
	}
	ids, origin := []protocol.TopicID{t.ID}, img.RestoreOrigin(t.ID)
	if origin != nil && !req.At.After(origin.Time) { // a right on the copy is none on the original's later schemas
		ids = append(ids, origin.ID)
	}
	hasOwnMoment := origin != nil && req.At.IsZero()
	if hasOwnMoment {
		req.At, req.Backup = origin.Time, true
	}
	switch {
	case img.MetadataLevel() < record.LevelOfUsableRestores:
		if img.Registry() != nil {
			answer.Problems = []string{"No schema is restored until the upgrade is finalized with `ottla cluster finalize`."}
		}
	case !req.Backup && img.Registry() != nil:
		answer, err = s.peers.Schemas(ctx, client, req, nil)
	case req.Backup && img.StorageID() != "":
		answer, err = s.restorePastSchemas(ctx, client, req, ids)
		if errors.Is(err, archive.ErrNoMoment) && !hasOwnMoment { // a topic from the trash need not have a backup
			err = nil
		} else if err != nil {
			return answer, s.refusal(by, err)
		}
	}
	answer.Unused = s.Image().Registry() == nil
	return answer, err
}

// restorePastSchemas takes the ids that the topic may have had at the moment.
func (s *service) restorePastSchemas(
	ctx context.Context, client audit.Client, req topicrestore.SchemasRequest, ids []protocol.TopicID,
) (none topicrestore.SchemasAnswer, _ error) {
	select {
	case s.listing <- struct{}{}:
		defer func() { <-s.listing }()
	case <-ctx.Done():
		return none, kerr.RequestTimedOut
	}
	_, m, err := s.openMoment(ctx, req.At)
	if err != nil || m.image.Registry() == nil {
		return none, err
	}
	// The id shows that the subjects of this name belonged to the caller's topic.
	var original *image.Topic
	for _, id := range ids {
		original = cmp.Or(original, m.image.TopicByID(id))
	}
	if original == nil {
		return none, fmt.Errorf("%w: that of %s lacks topic %s", archive.ErrNoMoment, formatTime(m.Time), req.Topic)
	}
	req.From = original.Name
	return s.peers.Schemas(ctx, client, req, func(apply func(runtime.Record) error) error {
		visit := func(_ protocol.TopicPartition, _ *batch.Header, whole []byte) error {
			return runtime.EachRecord(whole, func(_ protocol.Offset, r runtime.Record) error { return apply(r) })
		}
		return m.replay(ctx, []string{protocol.RegistryTopic}, visit)
	})
}
