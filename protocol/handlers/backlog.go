package handlers

// This file lets only a user with Read or Delete on a topic give up a backlog in it. It guards every topic of a
// queue. Of any other share group it guards only the topics that keep records until they are finished, so that the
// rest answers as Kafka does. The requests that change offsets need Read in any case.

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/protocol"
	"ottla/protocol/config"
)

// backlogTimeout is how long the checks of one request wait for group coordinators.
const backlogTimeout = 10 * time.Second

// backlogConfigs are the prefixes of the group configs by which records can be finished without being processed.
var backlogConfigs = []string{
	"share.auto.offset.reset", "share.delivery.count.limit", "share.isolation.level", "errors.deadletterqueue.",
	"ottla.share.ttl.", "ottla.share.order.on.failure", config.ShareFilter, config.PushURL, config.PushSecret,
	"ottla.push.timeout.ms", config.DeletionPrefix,
}

func decidesBacklog(name string) bool {
	return slices.ContainsFunc(backlogConfigs, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// backlogGuard checks the groups and topics of one request.
type backlogGuard struct {
	r   *request
	img *image.Image

	denied []string // the topics that the caller may neither read nor delete; nil until a group needs them
	// consumers has the share groups of each denied topic, by partition of the offsets topic.
	consumers map[int32]map[string][]string
}

func (r *request) guardBacklogs() *backlogGuard {
	return &backlogGuard{r: r, img: r.Controller.Image(), consumers: map[int32]map[string][]string{}}
}

// checkConfigs checks a change of configs, in which nil deletes one. With replace, the others are deleted too.
func (g *backlogGuard) checkConfigs(of configResource, changes map[string]*string, replace bool) error {
	before, after := g.img.Config(config.Scope(of.of), of.name), map[string]string{}
	named := slices.Collect(maps.Keys(changes))
	if replace {
		named = slices.AppendSeq(named, maps.Keys(before))
	} else {
		maps.Copy(after, before)
	}
	for name, value := range changes {
		if value == nil {
			delete(after, name)
		} else {
			after[name] = *value
		}
	}
	switch of.of {
	case kmsg.ConfigResourceTypeTopic:
		if config.UntilFinished(before) && !config.UntilFinished(after) && !g.mayGiveUp(of.name) {
			return g.refuse(of.name)
		}
	case kmsg.ConfigResourceTypeGroupConfig:
		// A config counts even with its present value, because naming it makes the caller its owner.
		wasQueue, isQueue := config.IsQueue(before), config.IsQueue(after)
		if wasQueue != isQueue || slices.ContainsFunc(named, decidesBacklog) {
			return g.checkGroup(of.name, wasQueue || isQueue)
		}
	}
	return nil
}

func (g *backlogGuard) checkDeletion(group string) error {
	return g.checkGroup(group, config.IsQueue(g.img.Config(config.Group, group)))
}

func (g *backlogGuard) checkGroup(group string, isQueue bool) error {
	offsets := g.img.Topic(offsetsTopic)
	guarded := func(topic string) bool { return isQueue || config.UntilFinished(g.img.Config(config.Topic, topic)) }
	if offsets == nil || !slices.ContainsFunc(g.deniedTopics(), guarded) {
		return nil
	}
	consumers, err := g.consumersIn(protocol.Shard(group, len(offsets.Partitions)))
	if err != nil {
		return err
	}
	for _, topic := range g.denied {
		if slices.Contains(consumers[topic], group) && guarded(topic) {
			return g.refuse(topic)
		}
	}
	return nil
}

func (g *backlogGuard) mayGiveUp(topic string) bool {
	return g.r.permitsTopic(protocol.OpRead, topic) || g.r.permitsTopic(protocol.OpDelete, topic)
}

func (g *backlogGuard) deniedTopics() []string {
	if g.denied == nil {
		g.denied = []string{}
		for t := range g.img.Topics() {
			if !g.img.IsInternal(t.Name) && !g.mayGiveUp(t.Name) {
				g.denied = append(g.denied, t.Name)
			}
		}
	}
	return g.denied
}

// consumersIn asks a group coordinator, and holds up the connection meanwhile.
func (g *backlogGuard) consumersIn(shard int32) (map[string][]string, error) {
	if consumers, asked := g.consumers[shard]; asked {
		return consumers, nil
	}
	ask := g.r.ShareGroupsIn
	if ask == nil {
		return nil, protocol.Errorf(kerr.InvalidRequest, "Only a broker can check which topics the group consumes. "+
			"Send the request to a broker, and not to a controller.")
	}
	ctx, cancel := context.WithDeadline(context.Background(), g.r.call.Received.Add(backlogTimeout))
	defer cancel()
	var consumers map[string][]string
	var err error
	answered := make(chan struct{})
	go func() {
		defer close(answered)
		consumers, err = ask(ctx, shard, g.denied)
	}()
	if g.r.call.Await(answered) != nil || err != nil {
		return nil, protocol.Errorf(kerr.CoordinatorNotAvailable,
			"The group's coordinator does not say which topics the group consumes. Try again.")
	}
	g.consumers[shard] = consumers
	return consumers, nil
}

func (g *backlogGuard) refuse(topic string) error {
	on := protocol.Resource{Type: protocol.ResourceTopic, Name: topic}
	g.r.auditDenial(g.r.call, protocol.OpRead, on)
	name := "each topic of the group"
	if g.r.requesterOf(g.r.call).permits(protocol.OpDescribe, on) {
		name = "topic " + topic
	}
	return protocol.Errorf(kerr.TopicAuthorizationFailed,
		"This can give up a queue's backlog, so it needs the permission Read or Delete on %s.", name)
}
