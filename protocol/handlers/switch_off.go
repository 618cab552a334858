package handlers

// This file checks a config change that switches tiered storage off. The controller does not know what the replicas
// have on their disks, so the broker that gets the request asks them first.

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/internal/base/nullable"
	"ottla/protocol"
	"ottla/protocol/config"
)

// tieringSwitch is the part of Storage whose methods wait for the topic's replicas.
type tieringSwitch interface {
	// CountSwitchOff returns how many records switching a topic's tiering off would delete.
	CountSwitchOff(ctx context.Context, topic string) (int64, error)
	// PrepareSwitchOff makes the replicas of each partition agree on the offset at which it will start, or returns
	// why tiering must stay on. set has the configs that the request sets. With validateOnly it changes nothing.
	PrepareSwitchOff(ctx context.Context, topic string, set map[string]string, validateOnly bool) error
}

// switchOff is an AlterConfigs or IncrementalAlterConfigs request that switches tiering off for some topics.
type switchOff struct {
	req          kmsg.Request
	validateOnly bool
	topics       map[string]map[string]string // the configs that req sets for each

	replicas tieringSwitch // nil on a controller without a broker
	submit   func(kmsg.Request, func(kmsg.Response, error))
}

// findSwitchOff returns nil if req leaves all tiered topics tiered.
func findSwitchOff(req kmsg.Request, img *image.Image) *switchOff {
	const enable = "remote.storage.enable"
	if key := kmsg.Key(req.Key()); key != kmsg.AlterConfigs && key != kmsg.IncrementalAlterConfigs {
		return nil
	}
	s := &switchOff{req: req, topics: map[string]map[string]string{}}
	note := func(of kmsg.ConfigResourceType, topic string, set map[string]string) {
		staysTiered := config.Tiered(set) || config.Diskless(set) || img.HasPointers(topic)
		if of == kmsg.ConfigResourceTypeTopic && config.Tiered(img.Config(config.Topic, topic)) && !staysTiered {
			s.topics[topic] = set
		}
	}
	switch req := req.(type) {
	case *kmsg.AlterConfigsRequest: // it deletes what it omits
		s.validateOnly = req.ValidateOnly
		for _, r := range req.Resources {
			set := map[string]string{}
			for _, c := range r.Configs {
				set[c.Name] = nullable.OrEmpty(c.Value)
			}
			note(r.ResourceType, r.ResourceName, set)
		}
	case *kmsg.IncrementalAlterConfigsRequest:
		s.validateOnly = req.ValidateOnly
		for _, r := range req.Resources {
			set, changed := map[string]string{}, false
			for _, c := range r.Configs {
				changed = changed || c.Name == enable
				if c.Op == kmsg.IncrementalAlterConfigOpSet {
					set[c.Name] = nullable.OrEmpty(c.Value)
				}
			}
			if changed {
				note(r.ResourceType, r.ResourceName, set)
			}
		}
	}
	if len(s.topics) == 0 {
		return nil
	}
	return s
}

// submitSwitchOff has the controller decide the request, without the topics that fail the check. It reports false,
// and does nothing, if req needs no check.
func (r *request) submitSwitchOff(req kmsg.Request, done func(kmsg.Response, error)) bool {
	s := findSwitchOff(req, r.Controller.Image())
	if s == nil {
		return false
	}
	if hasBroker(&r.Options) {
		if r.Storage == nil {
			return false
		}
		s.replicas = r.Storage
	}
	controller, caller := r.guardTables(r.Controller, req), r.caller()
	s.submit = func(req kmsg.Request, done func(kmsg.Response, error)) { controller.Submit(caller, req, done) }
	ctx, cancel := r.contextFor(defaultTimeout)
	go func() {
		defer cancel()
		done(s.run(ctx))
	}()
	return true
}

func (s *switchOff) run(ctx context.Context) (kmsg.Response, error) {
	// The controller's own refusals come first. Its answer also brings this broker's metadata up to date.
	dryRun, err := s.decide(ctx, s.part(true, func(topic string) bool { return s.topics[topic] != nil }))
	if err != nil {
		return nil, err
	}
	refusals := refusedResources(dryRun)
	for _, topic := range slices.Sorted(maps.Keys(s.topics)) {
		if err := s.check(ctx, topic, refusals); err != nil {
			refusals[topic] = configRefusal{protocol.ErrorCode(err), protocol.ErrorMessage(err)}
		}
	}
	resp, err := s.decide(ctx, s.part(s.validateOnly, func(topic string) bool {
		_, refused := refusals[topic]
		return !refused
	}))
	if err != nil {
		return nil, err
	}
	for _, topic := range slices.Sorted(maps.Keys(refusals)) {
		refusals[topic].addTo(resp, topic)
	}
	return resp, nil
}

// check asks the replicas of a topic. If the controller has refused it, they only add the number of records.
func (s *switchOff) check(ctx context.Context, topic string, refusals map[string]configRefusal) error {
	if s.replicas == nil {
		return protocol.Errorf(kerr.InvalidRequest, "Only a broker can check what switching tiered storage off "+
			"deletes. Send the request to a broker, and not to a controller.")
	}
	refusal, refused := refusals[topic]
	if !refused {
		return s.replicas.PrepareSwitchOff(ctx, topic, s.topics[topic], s.validateOnly)
	}
	if refusal.code != kerr.InvalidConfig.Code {
		return nil
	}
	count := "The records that would be deleted cannot be counted: "
	if n, err := s.replicas.CountSwitchOff(ctx, topic); err != nil {
		count += err.Error() + "."
	} else {
		count = fmt.Sprintf("Switching off now would delete %d records.", n)
	}
	return protocol.Errorf(kerr.InvalidConfig, "%s %s", nullable.OrEmpty(refusal.message), count)
}

func (s *switchOff) decide(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	if ctx.Err() != nil {
		return nil, kerr.RequestTimedOut
	}
	type outcome struct {
		resp kmsg.Response
		err  error
	}
	decided := make(chan outcome, 1)
	s.submit(req, func(resp kmsg.Response, err error) { decided <- outcome{resp, err} })
	select {
	case o := <-decided:
		return o.resp, o.err
	case <-ctx.Done():
		return nil, kerr.RequestTimedOut
	}
}

// part copies the request with some of its resources. keep gets a topic's name, or "" for another resource.
func (s *switchOff) part(validateOnly bool, keep func(topic string) bool) kmsg.Request {
	drop := func(of kmsg.ConfigResourceType, name string) bool {
		if of != kmsg.ConfigResourceTypeTopic {
			name = ""
		}
		return !keep(name)
	}
	if req, ok := s.req.(*kmsg.AlterConfigsRequest); ok {
		part := *req
		part.ValidateOnly = validateOnly
		part.Resources = slices.DeleteFunc(slices.Clone(req.Resources),
			func(r kmsg.AlterConfigsRequestResource) bool { return drop(r.ResourceType, r.ResourceName) })
		return &part
	}
	part := *s.req.(*kmsg.IncrementalAlterConfigsRequest)
	part.ValidateOnly = validateOnly
	part.Resources = slices.DeleteFunc(slices.Clone(part.Resources),
		func(r kmsg.IncrementalAlterConfigsRequestResource) bool { return drop(r.ResourceType, r.ResourceName) })
	return &part
}

// configRefusal is the error of one topic in the response to either kind of request.
type configRefusal struct {
	code    int16
	message *string
}

func refusedResources(resp kmsg.Response) map[string]configRefusal {
	refusals := map[string]configRefusal{}
	switch resp := resp.(type) {
	case *kmsg.AlterConfigsResponse:
		for _, r := range resp.Resources {
			refusals[r.ResourceName] = configRefusal{r.ErrorCode, r.ErrorMessage}
		}
	case *kmsg.IncrementalAlterConfigsResponse:
		for _, r := range resp.Resources {
			refusals[r.ResourceName] = configRefusal{r.ErrorCode, r.ErrorMessage}
		}
	}
	maps.DeleteFunc(refusals, func(_ string, r configRefusal) bool { return r.code == 0 })
	return refusals
}

func (r configRefusal) addTo(resp kmsg.Response, topic string) {
	switch resp := resp.(type) {
	case *kmsg.AlterConfigsResponse:
		resp.Resources = append(resp.Resources, kmsg.AlterConfigsResponseResource{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, ErrorCode: r.code, ErrorMessage: r.message,
		})
	case *kmsg.IncrementalAlterConfigsResponse:
		resp.Resources = append(resp.Resources, kmsg.IncrementalAlterConfigsResponseResource{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, ErrorCode: r.code, ErrorMessage: r.message,
		})
	}
}
