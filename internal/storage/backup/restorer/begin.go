package restorer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/authz"
	"ottla/controller/decide"
	"ottla/controller/image"
	"ottla/internal/base/async"
	"ottla/internal/meta/topicrestore"
	"ottla/internal/storage/backup/archive"
	"ottla/protocol"
	"ottla/protocol/config"
)

// begin has the controller create the topic, unless the request is a repetition.
func (s *service) begin(
	ctx context.Context, by topicrestore.Caller, req topicrestore.Request,
) (resp topicrestore.Response, err error) {
	select {
	case s.planning <- struct{}{}:
		defer func() { <-s.planning }()
	case <-ctx.Done():
		return resp, kerr.RequestTimedOut
	}
	if err := s.catchUp(ctx); err != nil {
		return resp, err
	}
	img := s.Image()
	topic := restoredAs(img, req)
	isNew := topic == nil
	if !isNew {
		err = s.checkRepetition(ctx, img, topic.ID, req)
		isNew = req.Replace && errors.Is(err, kerr.TopicAlreadyExists) && !img.Restoring(topic.ID)
	}
	if isNew {
		err = s.create(ctx, by, req)
		topic = restoredAs(s.Image(), req)
	}
	if err != nil {
		return resp, s.refusal(by, err)
	}
	if topic == nil {
		return resp, errCancelled(req.As)
	}
	req.ID = topic.ID
	resp, err = s.describe(ctx, by, req)
	resp.Begun = isNew
	return resp, err
}

// restoredAs returns the topic that an earlier request for the same names has created, or nil.
func restoredAs(img *image.Image, req topicrestore.Request) *image.Topic {
	topic, _ := img.SwapFor(req.As)
	if topic == nil {
		topic = img.Topic(req.As)
	}
	if topic == nil {
		return nil
	}
	if origin := img.RestoreOrigin(topic.ID); origin == nil || origin.Topic != req.Topic {
		return nil
	}
	return topic
}

// refusal gives an error of the backup its code.
func (s *service) refusal(by topicrestore.Caller, err error) error {
	switch _, hasCode := errors.AsType[*kerr.Error](err); {
	case hasCode:
		return err
	case errors.Is(err, archive.ErrNoMoment):
		return protocol.Errorf(kerr.InvalidRequest, "%v; see `ottla backup status`", err)
	case by.SeesStore:
		return protocol.Errorf(kerr.KafkaStorageError, "The backup cannot be read: %v", err)
	}
	s.Logger.Warn("cannot read the backup", slog.Any("error", err))
	return protocol.Errorf(kerr.KafkaStorageError, "The backup cannot be read. The log of node %d has the cause.", s.ID)
}

// checkRepetition returns nil if the same request has created a topic.
func (s *service) checkRepetition(
	ctx context.Context, img *image.Image, id protocol.TopicID, req topicrestore.Request,
) error {
	const remedy = "Add --replace to move it to the trash, or --as with another name."
	origin := img.RestoreOrigin(id)
	switch {
	case req.At.Equal(origin.Time), req.At.IsZero() && img.Restoring(id):
		return nil
	case !req.At.IsZero():
		_, moment, err := s.openMoment(ctx, req.At)
		if err != nil || moment.Time.Equal(origin.Time) {
			return err
		}
	}
	if img.Restoring(id) {
		return protocol.Errorf(kerr.TopicAlreadyExists, "Topic %s is being restored from another moment, %s. To wait "+
			"for that restore, leave --at out. To cancel it, run `%s`.", req.As, formatTime(origin.Time),
			cancelCommand(img, id))
	}
	return protocol.Errorf(kerr.TopicAlreadyExists, "Topic %s already exists: its restore from the moment %s has "+
		"finished. %s", req.As, formatTime(origin.Time), remedy)
}

func (s *service) create(ctx context.Context, by topicrestore.Caller, req topicrestore.Request) error {
	moment, err := s.chooseMoment(ctx, req)
	if err != nil {
		return err
	}
	if err := s.checkPastRight(by, moment, req.Topic); err != nil {
		return err
	}
	if err := s.checkNoWiderAccess(by, moment, req); err != nil {
		return err
	}
	plan, err := s.plan(by, moment, req)
	if err != nil {
		return err
	}
	plan.Displacement, plan.MayDisplace = req.Displacement, by.MayDisplace
	change := decide.TopicRestoreRequest(topicrestore.Change{Begin: plan})
	ctx, cancel := context.WithTimeout(ctx, quorumTimeout)
	defer cancel()
	err = async.AwaitError(ctx, func(done func(error)) {
		s.Metadata.Submit(by.Caller, change, func(_ kmsg.Response, err error) { done(err) })
	})
	if err != nil && ctx.Err() != nil {
		return protocol.Errorf(kerr.RequestTimedOut,
			"The active controller has not answered, so the restore may have begun. Repeat the command.")
	}
	return err
}

// checkPastRight requires Read under the ACLs of the moment. Today's ACLs are not enough: the name may have passed to
// another team, or its ACLs may have been deleted with the topic.
func (s *service) checkPastRight(by topicrestore.Caller, m *moment, topic string) error {
	if s.Authorizer == nil || by.Administrator {
		return nil
	}
	settings, err := authz.ParseSettings(s.Static().Static)
	if err != nil {
		return err
	}
	past := authz.New(settings, func() *image.Image { return m.image })
	resource := protocol.Resource{Type: protocol.ResourceTopic, Name: topic}
	if past.AllowedFrom(by.Principal, by.Host, protocol.OpRead, resource) {
		return nil
	}
	return protocol.Errorf(kerr.TopicAuthorizationFailed, "The ACLs of %s did not let you read topic %s. A user who "+
		"also has Alter on the cluster can restore it.", formatTime(m.Time), topic)
}

// checkNoWiderAccess refuses a name under which the copy has readers that the original does not have or, if that is
// gone, did not have at the moment. The same goes for the topics that it would merge.
func (s *service) checkNoWiderAccess(by topicrestore.Caller, m *moment, req topicrestore.Request) (err error) {
	if s.Authorizer == nil || req.AllowWiderAccess {
		return nil
	}
	now, then, original := s.Image(), m.image, m.topic(req.Topic)
	if live := now.Live().TopicByID(original.ID); live != nil {
		then, original = now, live
	}
	if !now.KeepsGuardedName(original.Name, req.As) {
		err = s.Authorizer.CheckRestore(req.As, then, original.Name, by.SeesStore)
	}
	if err != nil || !req.Merge || !by.MayDisplace { // the controller refuses a merge without that right
		return err
	}
	return s.Authorizer.CheckMerge(req.As, now, now.LaterInTrash(original.ID, m.Time.UnixMilli(), req.As), by.SeesStore)
}

func (s *service) plan(by topicrestore.Caller, m *moment, req topicrestore.Request) (*topicrestore.Begin, error) {
	old := m.topic(req.Topic)
	if err := m.checkOmitted(old); err != nil {
		return nil, err
	}
	plan := &topicrestore.Begin{
		Name: req.As, ReplicationFactor: -1,
		Origin: topicrestore.Origin{Topic: old.Name, ID: old.ID, Moment: int64(m.ID), Time: m.Time},
	}
	for n := range old.Partitions {
		at, found := m.Positions[protocol.TopicIDPartition{ID: old.ID, Partition: int32(n)}]
		if !found {
			return nil, fmt.Errorf("the moment %s lacks partition %d; choose a later one", formatTime(m.Time), n)
		}
		plan.Partitions = append(plan.Partitions,
			topicrestore.Partition{Start: at.Start, End: at.End, CompleteIn: protocol.NoLeaderEpoch})
	}
	first := &old.Partitions[0]
	then := config.Values{
		Static:         m.Settings[first.Leader],
		DynamicDefault: m.image.Config(config.Broker, ""),
		DynamicBroker:  m.image.Config(config.Broker, strconv.Itoa(int(first.Leader))),
		Override:       m.image.Config(config.Topic, old.Name),
	}
	plan.Configs, plan.Origin.Changes = restoredConfigs(then, s.Settings())
	plan.Origin.Changes = slices.Concat(plan.Origin.Changes, s.caveats(m, plan), m.partialCaveats(old))
	if err := s.planPositions(by, m, req, plan); err != nil {
		return nil, err
	}

	factor := len(first.Replicas)
	if first.Reassignment != nil {
		factor -= len(first.Reassignment.Removing)
	}
	switch {
	case old.ReplicationChosen:
	case factor <= len(s.Image().Brokers()):
		plan.ReplicationFactor = int16(factor)
	default:
		plan.Origin.Changes = append(plan.Origin.Changes, fmt.Sprintf(
			"the replication factor is the default instead of %d, because the cluster has fewer brokers", factor))
	}
	return plan, nil
}

// caveats says why the copy may not be what the caller wants. Producers often create a deleted topic again.
func (s *service) caveats(m *moment, plan *topicrestore.Begin) (lines []string) {
	if !slices.ContainsFunc(plan.Partitions, func(p topicrestore.Partition) bool { return p.Start < p.End }) {
		lines = append(lines, "the topic had no records at that moment; --at chooses an earlier one")
	}
	if t := s.Image().WithTrash().TopicByID(plan.Origin.ID); t != nil && t.Trashed != nil {
		lines = append(lines, fmt.Sprintf("the original is in the trash; `ottla topic restore %s --id=%s` brings it "+
			"back with its latest records %s", plan.Origin.Topic, t.ID, topicrestore.IfNameTaken))
	}
	if plan.Name == plan.Origin.Topic && m.image.ACLDigest(plan.Name) != s.Image().ACLDigest(plan.Name) {
		lines = append(lines, "other ACLs apply to the name than at that moment; check them with `ottla acl list`")
	}
	return lines
}
