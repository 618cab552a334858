// Package ingest is the one way to write records to a user's topic: admit, check, route, await. DESIGN.md has the
// rules of each route.
package ingest

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/internal/ingest/intake"
	"ottla/internal/ingest/produce"
	"ottla/internal/meta/topicrestore"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/config"
)

// The values of a producer's acks that differ from 1.
const (
	AcksAll  = -1
	AcksNone = 0
)

// Router holds what the features contribute to the write path. Only Image is required.
type Router struct {
	Image    func() *image.Image
	Storage  Storage
	NewCheck func() Check                // called once for each request that needs it
	Mirror   func(produce.Request) error // without it, the log refuses the batches of mirrored topics
	Diskless intake.Writer               // without it, the batches of diskless topics go to the log
}

// Storage tells, from memory, whether another cluster has taken the object store over.
type Storage interface{ Superseded() bool }

// Check checks the records of one request against the schema registry.
type Check interface {
	// Append calls try until the result is not batch.ErrUndecided. In between, it calls await to wait for the registry.
	Append(topic string, overrides map[string]string, try func(batch.Checker) error,
		await func(done <-chan struct{}) error) error
}

// route is the way of a topic's batches, unless a mirror takes them first.
type route uint8

const (
	toLog           route = iota
	toLogAfterStore       // the topic was diskless, and earlier batches may still be on their way
	toStore
)

// Topic is an admitted topic with its rules, as of one metadata image. The zero value is a topic that was refused.
type Topic struct {
	*image.Topic
	img       *image.Image
	overrides map[string]string
	route     route
	checked   bool                   // against schemas
	keys      *topicrestore.KeyCheck // nil unless the topic was repartitioned a short time ago
}

// Admit resolves the rules of a topic, or says why it takes no records. The caller has checked the ACLs. With repair,
// it may write to the internal topics that Kafka's tools repair by hand.
func (r *Router) Admit(img *image.Image, topic *image.Topic, repair bool) (Topic, error) {
	if img.IsInternal(topic.Name) && (!repair || img.Protected(topic.Name) != nil) {
		return Topic{}, kerr.InvalidTopicException
	}
	if err := checkSuperseded(r.Storage, img, topic.Name); err != nil {
		return Topic{}, err
	}
	if err := img.CheckTeamHasSpace(img.Teams().OfTopic(topic.Name)); err != nil {
		return Topic{}, err
	}
	t := Topic{Topic: topic, img: img, overrides: img.Config(config.Topic, topic.Name)}
	t.checked = r.NewCheck != nil && config.ChecksSchemas(t.overrides)
	t.keys = ActiveKeyCheck(img, topic)
	switch {
	case r.Diskless == nil || !img.HasPointers(topic.Name):
	case config.Diskless(t.overrides):
		t.route = toStore
	default:
		t.route = toLogAfterStore
	}
	return t, nil
}

// Deferred reports whether the leader appends the topic's batches after Write has returned. It then also verifies
// their transactions itself.
func (t *Topic) Deferred() bool { return t.route == toStore }

// FollowerMayReceive reports whether a batch may be written at any in-sync replica.
func (t *Topic) FollowerMayReceive() bool {
	return t.route == toStore && !t.img.MirroredTopic(t.ID).Mirrored()
}

var errSuperseded = protocol.Errorf(kerr.PolicyViolation, "tiered topics refuse writes, because a restored or "+
	"recovered cluster, or another copy of this one, has the object store; use that cluster, or see "+
	"`ottla cluster health`")

// checkSuperseded returns POLICY_VIOLATION if a topic is tiered to a store that its records can no longer reach.
func checkSuperseded(s Storage, img *image.Image, topic string) error {
	if s != nil && s.Superseded() && config.Tiered(img.Config(config.Topic, topic)) {
		return errSuperseded
	}
	return nil
}

// CheckNotSuperseded fails for a tiered topic if this cluster is *superseded*: a restored cluster has taken over its
// object store. It is the last step before a committed batch is acknowledged. A restore waits only a limited time
// for this cluster's last acknowledgements, and the batch may have waited longer than that for its replicas.
func (r *Router) CheckNotSuperseded(id protocol.TopicID) error {
	if r.Storage == nil || !r.Storage.Superseded() {
		return nil
	}
	img := r.Image().Live()
	if t := img.TopicByID(id); t != nil {
		return checkSuperseded(r.Storage, img, t.Name)
	}
	return nil
}

// DeletedMeanwhile translates a replica's error about a topic that the caller's metadata still had. A client that has
// asked by name does not expect an error about an id.
func DeletedMeanwhile(err error) error {
	if errors.Is(err, kerr.UnknownTopicID) {
		return kerr.UnknownTopicOrPartition
	}
	return err
}
