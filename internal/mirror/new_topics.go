package mirror

// This file keeps clients from creating a topic that belongs to a mirror's source. The mirror could never copy the
// source's topic of that name, and the records written here would never reach the source.

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/internal/base/retry"
	"ottla/internal/meta/mirror/state"
	"ottla/internal/mirror/source"
	"ottla/internal/mirror/survey"
	"ottla/protocol"
)

const (
	maxTopicChecks = 256 // requests that wait for a source
	// newTopicWait is long enough for the coordinator's next round, which copies a new topic of the source.
	newTopicWait = 5 * time.Second
	// creationWait is about how long a source takes to create a topic. The client's next request finds a later one.
	creationWait = 200 * time.Millisecond
)

// CheckNewTopics calls done once, with the reason for each topic that must not be created here. If no mirror selects
// any of the names, it does so before it returns. automatic says that a client has only asked for their metadata.
func (s *Service) CheckNewTopics(names []string, automatic bool, done func(refused map[string]error)) {
	v := s.view.Load()
	selecting := map[string]int{} // the number of mirrors, by topic
	for _, m := range v.sessions {
		for _, name := range m.selects(v.img, names) {
			selecting[name]++
		}
	}
	if len(selecting) == 0 {
		done(nil)
		return
	}
	refused := map[string]error{}
	refuseAll := func(err error) {
		for name := range selecting {
			refused[name] = err
		}
		done(refused)
	}
	select {
	case s.topicChecks <- struct{}{}:
	default:
		refuseAll(protocol.Errorf(kerr.ThrottlingQuotaExceeded,
			"Too many new topics are being compared with a mirror's source. Try again."))
		return
	}
	if !s.spawn(func() {
		for _, m := range v.sessions {
			m.checkNewTopics(m.selects(v.img, names), automatic, selecting, refused)
		}
		<-s.topicChecks
		done(refused)
	}) {
		<-s.topicChecks
		refuseAll(errClosed)
	}
}

// selects returns the names that are free here, and that the mirror would copy if the source had them.
func (m *session) selects(img *image.Image, names []string) (selected []string) {
	if img.Mirror(m.link.Mirror.Name).Phase == state.Promoted {
		return nil
	}
	for _, name := range names {
		free := img.Topic(name) == nil && protocol.ValidateTopicName(name) == nil
		if !free || !m.link.Selection.Topic(name) || survey.IsInternal(&source.Topic{Name: name}) {
			continue
		}
		selected = append(selected, name)
	}
	if len(selected) == 0 {
		return nil
	}
	deleted, _ := selectTopics(img, m.link.Mirror.Name, selected) // after their promotion, so they are not copied again
	deletedNames := namesOf(deleted)
	return slices.DeleteFunc(selected, func(name string) bool { return slices.Contains(deletedNames, name) })
}

// checkNewTopics asks the source about names that the mirror selects, and adds to refused.
//
// While the mirror forwards, an automatic creation goes to the source, as it did before the client moved. Otherwise
// the clients that have not moved would create a second topic of that name there. If several mirrors select
// the name, nothing tells which source the client came from.
func (m *session) checkNewTopics(names []string, automatic bool, selecting map[string]int, refused map[string]error) {
	mirror := m.Image().Mirror(m.link.Mirror.Name)
	if len(names) == 0 || mirror == nil {
		return
	}
	forwarding := func(t *state.Topic) bool { return t.Phase == state.Forwarding || t.Previous == state.Forwarding }
	forwardsAll := mirror.Phase == state.Forwarding
	forwardsAny := forwardsAll || slices.ContainsFunc(m.mirrored(nil), forwarding)

	ctx, cancel := context.WithTimeout(m.ctx, sourceTimeout)
	defer cancel()
	cluster, sourceErr := source.Describe(ctx, m.link.Client, mirror.SourceClusterID, source.Query{Topics: names})
	if sourceErr == nil && automatic && forwardsAll { // the first answer has shown that this is the right cluster
		sourceErr = m.createAtSource(ctx, cluster, slices.DeleteFunc(slices.Clone(names), func(name string) bool {
			return selecting[name] > 1 || !errors.Is(cluster.Topics[name].Err, kerr.UnknownTopicOrPartition)
		}))
	}
	if sourceErr == nil && slices.ContainsFunc(names, func(name string) bool { return cluster.Topics[name].Err == nil }) {
		m.callAll(ctx, call{NewTopic: true}) // after a failure the regular round finds it
	}
	deadline := time.Now().Add(newTopicWait)
	for _, name := range names {
		exists, err := false, sourceErr
		if err == nil {
			exists, err = existsToCopy(cluster.Topics[name])
		}
		refuse := func(code *kerr.Error, reason string) {
			refused[name] = protocol.Errorf(code, "Mirror %[1]s selects topic %[2]s, %[3]s. For a separate topic here, "+
				"choose another name, or leave this one out with `ottla mirror alter %[1]s --exclude-topics`.",
				mirror.Name, name, reason)
		}
		switch {
		case err != nil && m.ctx.Err() != nil:
			refused[name] = protocol.Errorf(kerr.RequestTimedOut, "Mirror %s is restarting. Try again.", mirror.Name)
		case err != nil:
			refuse(kerr.PolicyViolation, "and its source may have that topic, but does not tell: "+err.Error())
		case exists && (automatic || m.awaitTopic(name, deadline)):
			refuse(kerr.TopicAlreadyExists, "which already exists at its source, and is copied from there")
		case exists:
			refuse(kerr.PolicyViolation, "which exists at its source. `ottla mirror status` says why it is not copied yet")
		case automatic && forwardsAny:
			refuse(kerr.PolicyViolation, "and forwards to its source. Create the topic there, unless the source does "+
				"so automatically")
		}
	}
}

// createAtSource lets the source create topics automatically, and updates cluster. The source's first answer is the
// same whether it creates a topic or not, so this looks again.
func (m *session) createAtSource(ctx context.Context, cluster *source.Cluster, names []string) error {
	if len(names) == 0 {
		return nil
	}
	_, err := source.Describe(ctx, m.link.Client, cluster.ID, source.Query{Topics: names, Create: true})
	if err != nil {
		return err
	}
	if !retry.Sleep(ctx, creationWait) {
		return source.Explain(ctx.Err())
	}
	later, err := source.Describe(ctx, m.link.Client, cluster.ID, source.Query{Topics: names})
	if err == nil {
		maps.Copy(cluster.Topics, later.Topics)
	}
	return err
}

// existsToCopy reports whether the source has a topic that a mirror copies. One that it hides is never copied.
func existsToCopy(t *source.Topic) (bool, error) {
	switch {
	case errors.Is(t.Err, kerr.UnknownTopicOrPartition), errors.Is(t.Err, kerr.TopicAuthorizationFailed):
		return false, nil
	case t.Err == nil, errors.Is(t.Err, kerr.LeaderNotAvailable): // the latter is being created
		return !survey.IsInternal(t), nil
	}
	return false, t.Err
}

// awaitTopic reports whether this cluster has got the topic by the deadline.
func (m *session) awaitTopic(name string, deadline time.Time) bool {
	for m.Image().Topic(name) == nil {
		if !pauseUntil(m.ctx, deadline) {
			return false
		}
	}
	return true
}
