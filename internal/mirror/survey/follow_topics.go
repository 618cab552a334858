package survey

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/meta/mirror/state"
	"ottla/internal/mirror/link"
	"ottla/internal/mirror/source"
)

// partitionsPerChange bounds the logs that one change has the brokers create, unless one topic has more.
const partitionsPerChange = 1000

const omissionsPerChange = 100

// dueTopics returns the topics whose configs a round reads: those with new partitions, and the next
// topicsPerRequest in turn. One that has failed waits for its turn, so that many failures cost no more than none.
func (f *Follower) dueTopics(v *view, complete, mayCreate bool) (due []*source.Topic) {
	gone := func(name string) bool { return v.cluster.Topics[name] == nil || !v.copies(v.cluster.Topics[name]) }
	maps.DeleteFunc(f.failures, func(name string, _ error) bool { return gone(name) })
	maps.DeleteFunc(f.remarks, func(name string, _ []string) bool {
		promoted := v.own[name] != nil && !v.own[name].Mirrored()
		return gone(name) && !promoted // the promotion names what it has left out
	})
	maps.DeleteFunc(f.changedAt, func(name string, _ time.Time) bool { return gone(name) })
	if f.cursor >= len(v.topics) {
		f.cursor = 0
	}
	for i, t := range v.topics {
		inTurn := f.cursor <= i && i < f.cursor+topicsPerRequest
		switch err := v.obstacle(t); {
		case err != nil:
			f.failures[t.Name] = err
		case v.own[t.Name] == nil && !mayCreate:
		case complete, inTurn, v.newPartitions(t.Name) > 0 && f.failures[t.Name] == nil:
			due = append(due, t)
		}
	}
	f.cursor += topicsPerRequest
	return due
}

func (f *Follower) followTopics(ctx context.Context, v *view, due []*source.Topic) error {
	// Brokers may differ in their defaults. Asking them in turn would change the topics here in every round.
	from := []kmsg.Requestor{f.link.Client}
	if len(v.cluster.Brokers) > 1 {
		from = []kmsg.Requestor{f.link.Client.Broker(int(slices.Min(v.cluster.Brokers))), f.link.Client}
	}
	for topics := range slices.Chunk(due, topicsPerRequest) {
		configs, err := readConfigs(ctx, from[0], topics, v)
		if err != nil && len(from) > 1 {
			from = from[1:]
			configs, err = readConfigs(ctx, from[0], topics, v)
		}
		if err != nil {
			return err
		}
		if err := f.submitTopics(ctx, v, f.differences(v, topics, configs)); err != nil {
			return fmt.Errorf("this cluster's controller has not stored the source's topics: %w", err)
		}
		if err := f.storeRemarks(ctx, topics, configs); err != nil {
			return fmt.Errorf("this cluster's controller has not stored which configs are left out: %w", err)
		}
	}
	return nil
}

func (f *Follower) storeRemarks(ctx context.Context, topics []*source.Topic, configs map[string]topicConfigs) error {
	img := f.local.Image()
	var changed []state.Omission
	for _, t := range topics {
		o := state.Omission{Name: t.Name, Lines: slices.Sorted(slices.Values(configs[t.Name].remarks))}
		if configs[t.Name].err == nil && img.OmissionRecords(f.link.Mirror.Name, o) != nil {
			changed = append(changed, o)
		}
	}
	for some := range slices.Chunk(changed, omissionsPerChange) {
		if err := f.link.Submit(ctx, state.Change{Omissions: some}); err != nil {
			return err
		}
	}
	return nil
}

// allRemarks adds the stored remarks of the topics that this coordinator has not compared.
func (f *Follower) allRemarks() map[string][]string {
	img, mirror := f.local.Image(), f.link.Mirror.Name
	if link.Coordinator(img) != f.link.Broker {
		return f.remarks
	}
	all := maps.Clone(f.remarks)
	for _, t := range img.MirrorTopics(mirror) {
		if _, compared := all[t.Name]; !compared {
			all[t.Name] = img.Omission(mirror, false, t.Name)
		}
	}
	return all
}

func (f *Follower) differences(v *view, topics []*source.Topic, configs map[string]topicConfigs) []state.SourceTopic {
	var changed []state.SourceTopic
	for _, t := range topics {
		c, current := configs[t.Name], v.followedHere(t.Name)
		delete(f.failures, t.Name)
		if own := v.own[t.Name]; own != nil && own.SourceID.IsZero() && c.err == nil {
			c.err = f.awaitSameTopic(t.Name, !maps.Equal(c.values, current))
		}
		if f.remarks[t.Name] = c.remarks; c.err != nil {
			f.failures[t.Name], c.values, c.initial = c.err, current, nil // an existing topic still gets its new partitions
		}
		switch own := v.own[t.Name]; {
		case own == nil && c.err != nil, own != nil && own.Phase == state.Promoting:
		case v.newPartitions(t.Name) > 0, !maps.Equal(c.values, current), len(c.initial) > 0:
			changed = append(changed, state.SourceTopic{
				Name: t.Name, SourceID: t.ID, Partitions: int32(len(t.Partitions)), Configs: c.values, Initial: c.initial,
			})
		}
	}
	return changed
}

// awaitSameTopic holds back the changed configs of a topic without an id. They may be those of a successor, whose
// retention would delete the only copy at a forced promotion. The copier stops such a topic within a minute.
func (f *Follower) awaitSameTopic(name string, changed bool) error {
	if !changed {
		delete(f.changedAt, name)
		return nil
	}
	f.changedAt[name] = cmp.Or(f.changedAt[name], time.Now())
	if time.Since(f.changedAt[name]) >= time.Minute {
		return nil
	}
	return fmt.Errorf("the changed configs of topic %s are copied after a minute, because a source without topic "+
		"ids may have replaced it", name)
}

// submitTopics halves a change that is too large or is refused, until it has found the topics at fault.
func (f *Follower) submitTopics(ctx context.Context, v *view, topics []state.SourceTopic) error {
	if len(topics) == 0 {
		return nil
	}
	added := 0
	for _, t := range topics {
		added += v.newPartitions(t.Name)
	}
	if len(topics) == 1 || added <= partitionsPerChange {
		err := f.link.Submit(ctx, state.Change{Topics: topics})
		if !isRefusal(err) {
			return err
		}
		if len(topics) == 1 {
			f.failures[topics[0].Name] = err
			return nil
		}
	}
	if err := f.submitTopics(ctx, v, topics[:len(topics)/2]); err != nil {
		return err
	}
	return f.submitTopics(ctx, v, topics[len(topics)/2:])
}

// isRefusal reports whether the controller objects to the content of a change.
func isRefusal(err error) bool {
	code, ok := errors.AsType[*kerr.Error](err)
	return ok && !code.Retriable && code != kerr.ResourceNotFound
}
