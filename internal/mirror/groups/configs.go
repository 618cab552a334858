package groups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/record"
	"ottla/internal/meta/mirror/position"
	"ottla/internal/meta/mirror/state"
	"ottla/internal/mirror/link"
	"ottla/protocol"
	"ottla/protocol/config"
)

const configInterval = 30 * time.Second

// owner is the principal that sets copied configs.
func (f *Follower) owner() protocol.Principal {
	return protocol.Principal{Type: state.PrincipalType, Name: f.link.Mirror.Name}
}

// isCopied reports whether a share group's config is safe on a standby. Push and move tasks would act on records
// without a consumer here, and the source does not tell the URL and secret of push. A TTL is safe once all brokers
// suspend it in mirrored topics.
func isCopied(name string, level int16) bool {
	has := func(prefix string) bool { return strings.HasPrefix(name, prefix) }
	switch d := config.Lookup(config.Group, name); {
	case d == nil, d.Type == config.Password, has("ottla.sqs.move."):
		return false
	case has("ottla.share.ttl."):
		return level >= record.LevelOfCustody
	}
	return has("share.") || has("ottla.share.") || has("ottla.sqs.") || has("errors.deadletterqueue.") ||
		has("ottla.push.") && name != config.PushTopic // which changes only together with the URL
}

// noteQueue stores that the mirror copies a queue's configs, so that they can be deleted with its topics.
func (f *Follower) noteQueue(ctx context.Context, group string, topics []string) error {
	img := f.local.Image()
	mirror, noted := img.CopiedQueue(group)
	all := slices.Compact(slices.Sorted(slices.Values(slices.Concat(noted, topics))))
	if img.MetadataLevel() < record.LevelOfCustody || mirror == f.link.Mirror.Name && slices.Equal(all, noted) {
		return nil
	}
	return f.link.Submit(ctx, state.Change{Queue: &state.Queue{Group: group, Topics: all}})
}

// NoteLocalTopics adds the topics that copied queues have taken up here, so that those keep their configs.
// It does not need the source.
func (f *Follower) NoteLocalTopics(ctx context.Context) error {
	img := f.local.Image()
	var ids []position.ID
	var offline error // reported by one broker only
	for _, q := range img.CopiedQueues(f.link.Mirror.Name) {
		switch broker := BrokerOf(img, q.Group); {
		case broker == f.link.Broker:
			ids = append(ids, position.ID{Name: q.Group, Share: true})
		case broker == protocol.NoBroker && img.Topic(offsetsTopic) != nil && link.Coordinator(img) == f.link.Broker:
			offline = fmt.Errorf("queue %s has no coordinator; see `ottla cluster health`", protocol.Printable(q.Group))
		}
	}
	failures := make(chan error, len(ids))
	inParallel(ids, func(id position.ID) {
		g, err := f.local.Store.Group(ctx, id)
		if errors.Is(err, kerr.GroupIDNotFound) { // a group of another type has the name
			return
		}
		if err == nil {
			var topics []string
			for tp := range g.Stored {
				topics = append(topics, tp.Topic)
			}
			err = f.noteQueue(ctx, id.Name, topics)
		}
		if err != nil {
			failures <- fmt.Errorf("note the topics of queue %s: %w", protocol.Printable(id.Name), err)
		}
	})
	close(failures)
	return cmp.Or(<-failures, offline)
}

// followConfigs reads the configs that are due, and copies those of share groups that have not moved.
func (f *Follower) followConfigs(ctx context.Context, ids []position.ID, thorough bool) {
	var due []position.ID
	var names []string
	for _, id := range ids {
		st := f.known[id]
		if st.hasConfigs && st.relevant && st.err == nil && (thorough || time.Since(st.configsAt) >= configInterval) {
			due, names = append(due, id), append(names, id.Name)
		}
	}
	if len(due) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	answers := f.source.configs(ctx, names)
	inParallel(due, func(id position.ID) {
		st, answer := f.known[id], answers[id.Name]
		if st.configsErr = explain(answer.err, "DescribeConfigs"); answer.err == nil {
			if st.configs = answer.configs; id.Share && !st.closed {
				if st.configsAt.IsZero() { // the previous coordinator may have died between a change and its rewind
					f.refiltered.Store(id.Name, true)
				}
				st.configsErr = f.copyConfigs(ctx, id.Name, answer.configs, st.topics, st.mirrored)
			}
			if st.configsErr == nil {
				st.configsErr = f.storeOmission(ctx, id.Name, answer.configs)
			}
		}
		if st.configsErr == nil || isFinal(st.configsErr) {
			st.configsAt = time.Now()
		}
	})
}

// storeOmission stores the names of the source's configs that a group does not have here.
func (f *Follower) storeOmission(ctx context.Context, group string, theirs map[string]string) error {
	img := f.local.Image()
	o := state.Omission{Group: true, Name: group, Lines: differing(theirs, img.Config(config.Group, group))}
	if img.OmissionRecords(f.link.Mirror.Name, o) == nil {
		return nil
	}
	return f.link.Submit(ctx, state.Change{Omissions: []state.Omission{o}})
}

// refreshConfigs copies the configs of one share group. It leaves a refusal to the rounds, which report it.
func (f *Follower) refreshConfigs(ctx context.Context, group string, topics []string, mirrored bool) error {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	answer := f.source.configs(ctx, []string{group})[group]
	err := answer.err
	if err == nil {
		err = f.copyConfigs(ctx, group, answer.configs, topics, mirrored)
	}
	if isFinal(err) {
		return nil
	}
	return err
}

// copyConfigs makes a group's safe configs equal to the source's. Once none of its topics is mirrored, the configs
// that it has belong to this cluster's users.
func (f *Follower) copyConfigs(
	ctx context.Context, group string, theirs map[string]string, topics []string, mirrored bool,
) error {
	ours, changes := f.local.Image().Config(config.Group, group), map[string]*string{}
	for _, name := range differing(theirs, ours) {
		changes[name] = new(theirs[name])
	}
	for name := range ours {
		if _, kept := theirs[name]; !kept {
			changes[name] = nil
		}
	}
	level := f.local.Image().MetadataLevel()
	maps.DeleteFunc(changes, func(name string, _ *string) bool { return !isCopied(name, level) })
	if len(theirs) > 0 && (len(ours) == 0 || mirrored) {
		if err := f.noteQueue(ctx, group, topics); err != nil {
			return fmt.Errorf("note the queue in this cluster: %w", err)
		}
	}
	if len(changes) > 0 && (len(ours) == 0 || mirrored) {
		err := f.local.AlterConfigs(ctx, f.owner(), group, changes)
		if _, changed := changes[config.ShareFilter]; changed { // a change that timed out may take effect too
			f.refiltered.Store(group, true)
		}
		if err != nil {
			return fmt.Errorf("set them in this cluster: %w", err)
		}
	}
	return f.rewind(ctx, group)
}

// rewind gives a queue whose filter has changed the jobs back that the old one has passed here.
func (f *Follower) rewind(ctx context.Context, group string) error {
	if _, due := f.refiltered.LoadAndDelete(group); !due {
		return nil
	}
	err := f.local.Store.Rewind(ctx, group)
	if err != nil {
		f.refiltered.Store(group, true)
	}
	return err
}

// differing returns the sorted names of the source's configs that are missing here, or have another value.
func differing(theirs, ours map[string]string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(theirs)), func(name string) bool {
		value, set := ours[name]
		d := config.Lookup(config.Group, name)
		isLocal := strings.HasPrefix(name, config.DeletionPrefix)
		return isLocal || set && (value == theirs[name] || d != nil && d.Type == config.Password)
	})
}

// isMirrored reports whether any of the positions is in a topic that is not promoted.
func (s scope) isMirrored(positions position.Set) bool {
	for tp := range positions {
		if s.topic(tp.Topic).Mirrored() {
			return true
		}
	}
	return false
}

// topicsOf returns the mirror's topics among those of the positions.
func (s scope) topicsOf(positions position.Set) (topics []string) {
	for tp := range positions {
		if s.topic(tp.Topic) != nil {
			topics = append(topics, tp.Topic)
		}
	}
	slices.Sort(topics)
	return slices.Compact(topics)
}
