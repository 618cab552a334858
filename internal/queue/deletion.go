package queue

// This file stores what a deleted queue had, so that the next one of its name starts afresh. Every way to delete a
// queue ends in DeleteGroups.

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
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/base/async"
	"ottla/internal/base/retry"
	"ottla/protocol"
	"ottla/protocol/config"
)

const (
	// deletionStepTimeout bounds the work before a deletion, and the work after it.
	deletionStepTimeout = 5 * time.Second
	// maxPredecessors of queues that do not exist leave most of the groups that may have configs to others.
	maxPredecessors = 10_000
	// maxForgotten is how many outdated predecessors one deletion removes.
	maxForgotten = 16
)

// groupDeleter passes DeleteGroups on to the group coordinator.
type groupDeleter struct{ *queueBrokers }

func (d groupDeleter) Submit(c protocol.Client, request kmsg.Request, done func(kmsg.Response)) {
	img, req := d.Image(), request.(*kmsg.DeleteGroupsRequest)
	queues := slices.DeleteFunc(slices.Clone(req.Groups), func(group string) bool {
		return !config.IsQueue(img.Config(config.Group, group))
	})
	if len(queues) == 0 || img.MetadataLevel() < record.LevelOfSafeDefaults {
		d.Groups.Submit(c, req, done)
		return
	}
	go func() {
		predecessors, refused := d.prepare(queues)
		req.Groups = slices.DeleteFunc(req.Groups, func(group string) bool {
			return slices.ContainsFunc(refused, func(r kmsg.DeleteGroupsResponseGroup) bool { return r.Group == group })
		})
		if len(req.Groups) == 0 {
			done(&kmsg.DeleteGroupsResponse{Groups: refused})
			return
		}
		d.Groups.Submit(c, req, func(response kmsg.Response) {
			go func() {
				resp := response.(*kmsg.DeleteGroupsResponse)
				d.finish(resp.Groups, predecessors)
				resp.Groups = append(resp.Groups, refused...)
				done(resp)
			}()
		})
	}()
}

// prepare refuses the queues whose deletion could not be stored.
func (d groupDeleter) prepare(
	queues []string,
) (_ map[string]config.Predecessor, refused []kmsg.DeleteGroupsResponseGroup) {
	ctx, cancel := context.WithTimeout(context.Background(), deletionStepTimeout)
	defer cancel()
	predecessors := map[string]config.Predecessor{}
	for _, name := range queues {
		p, err := d.survey(ctx, name)
		for err != nil && retry.Sleep(ctx, 100*time.Millisecond) {
			p, err = d.survey(ctx, name)
		}
		if err != nil {
			refused = append(refused, failedDeletion(name, kerr.CoordinatorNotAvailable,
				fmt.Sprintf("Cannot find where the queue's topics end: %v. Try again.", err)))
			continue
		}
		predecessors[name] = p
	}
	return predecessors, refused
}

func failedDeletion(group string, code *kerr.Error, message string) kmsg.DeleteGroupsResponseGroup {
	return kmsg.DeleteGroupsResponseGroup{Group: group, ErrorCode: code.Code, ErrorMessage: &message}
}

// survey adds the present ends of a queue's topics to those of its own predecessors.
func (d groupDeleter) survey(ctx context.Context, name string) (p config.Predecessor, _ error) {
	if err := d.CatchUp(ctx); err != nil {
		return p, fmt.Errorf("wait for the metadata quorum: %w", err)
	}
	topics, err := d.Topics(ctx, name)
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return p, err
	}
	img := d.Image()
	configs := img.Config(config.Group, name)
	p = d.livingPredecessor(configs)
	p.DeletedMs = max(time.Now().UnixMilli(), p.DeletedMs+1)
	for _, topic := range append(topics, strings.TrimSpace(configs["errors.deadletterqueue.topic.name"])) {
		if t := img.Topic(topic); t != nil {
			if p.Ends[t.ID.String()], err = d.Groups.EndOffsets(ctx, t.Name, len(t.Partitions)); err != nil {
				return p, err
			}
		}
	}
	return p, nil
}

// livingPredecessor leaves out the topics that are neither in use nor in the trash.
func (d groupDeleter) livingPredecessor(configs map[string]string) config.Predecessor {
	p, img := config.PredecessorOf(configs), d.Host.Image()
	maps.DeleteFunc(p.Ends, func(text string, _ []int64) bool {
		id, err := protocol.ParseID(text)
		return err != nil || img.TopicByID(id) == nil
	})
	return p
}

// finish stores the deletions that have succeeded. After a crash before that, the next queue repeats records, and
// loses none.
func (d groupDeleter) finish(results []kmsg.DeleteGroupsResponseGroup, predecessors map[string]config.Predecessor) {
	ctx, cancel := context.WithTimeout(context.Background(), deletionStepTimeout)
	defer cancel()
	var stored string
	for i, r := range results {
		p, isQueue := predecessors[r.Group]
		if !isQueue || r.ErrorCode != 0 {
			continue
		}
		changes := map[string]*string{config.QueueDeleted: new("true"), config.QueuePredecessor: nil}
		if len(p.Ends) > 0 {
			changes[config.QueuePredecessor] = new(p.String())
		}
		if err := d.AlterGroupConfigs(ctx, protocol.Itself.Principal, r.Group, changes); err != nil {
			results[i] = failedDeletion(r.Group, kerr.UnknownServerError, fmt.Sprintf("The group is deleted, but a "+
				"new queue of its name may get its records and configs, because that could not be stored: %v.", err))
			continue
		}
		stored = r.Group
	}
	if stored != "" {
		d.forgetPredecessors(ctx)
		d.spread(ctx, stored)
	}
}

// forgetPredecessors removes some of those whose topics are gone, and the oldest beyond maxPredecessors.
func (d groupDeleter) forgetPredecessors(ctx context.Context) {
	img, deletedMs := d.Image(), map[string]int64{}
	var outdated []string
	for _, group := range img.ConfigResources(config.Group) {
		configs := img.Config(config.Group, group)
		if configs[config.QueuePredecessor] == "" || config.IsQueue(configs) {
			continue
		}
		if p := d.livingPredecessor(configs); len(p.Ends) > 0 {
			deletedMs[group] = p.DeletedMs
		} else {
			outdated = append(outdated, group)
		}
	}
	byAge := slices.SortedFunc(maps.Keys(deletedMs), func(a, b string) int {
		return cmp.Compare(deletedMs[a], deletedMs[b])
	})
	outdated = append(outdated, byAge[:max(len(byAge)-maxPredecessors, 0)]...)
	for _, group := range outdated[:min(len(outdated), maxForgotten)] {
		unset := map[string]*string{config.QueuePredecessor: nil}
		if err := d.AlterGroupConfigs(ctx, protocol.Itself.Principal, group, unset); err != nil {
			d.Logger.Warn("cannot forget a deleted queue; the next deletion of a queue tries again",
				"group", protocol.Printable(group), "error", err)
		}
	}
}

// spread waits until the other brokers have the metadata, because the client may create the queue through any of them
// next. A broker answers even an empty change of a group's configs only when it has caught up.
func (d groupDeleter) spread(ctx context.Context, group string) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	async.Each(d.Image().Brokers(), func(_ int, b *image.Broker) {
		if b.ID == d.ID || b.Fenced {
			return
		}
		_, err := d.call(ctx, b.ID, &kmsg.IncrementalAlterConfigsRequest{Version: 1, ValidateOnly: true,
			Resources: []kmsg.IncrementalAlterConfigsRequestResource{
				{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group}}})
		if err != nil {
			d.Logger.Debug("a broker will learn of a queue's deletion late", "broker", b.ID, "error", err)
		}
	})
}
