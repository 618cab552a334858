package handlers

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/protocol"
	"ottla/protocol/config"
)

// limits are the broker's settings that handlers read on every call, taken out of the configs once per image: a dynamic change makes a new image.
type limits struct {
	image               *image.Image
	fetchMaxBytes       int
	autoCreateTopics    bool
	deleteTopics        bool
	partitionsPerAnswer int // max.request.partition.size.limit
	verifyTransactions  bool
	streamsGroups       bool          // group.coordinator.rebalance.protocols has streams
	groupWriteTimeout   time.Duration // offsets.commit.timeout.ms

	remoteFetchWait          time.Duration // remote.fetch.max.wait.ms
	remoteListOffsetsTimeout time.Duration // remote.list.offsets.request.timeout.ms
	maxResolvedLoans         int64         // a share of ottla.storage.cache.bytes
	maxTieredLoans           int64         // a share of ottla.storage.cache.bytes
}

func (h *Handlers) limitsOf(img *image.Image) *limits {
	if l := h.limits.Load(); l != nil && l.image == img {
		return l
	}
	v := h.Settings()
	l := &limits{
		image:               img,
		fetchMaxBytes:       int(v.Int("fetch.max.bytes")),
		autoCreateTopics:    v.Bool("auto.create.topics.enable"),
		deleteTopics:        v.Bool("delete.topic.enable"),
		partitionsPerAnswer: int(v.Int("max.request.partition.size.limit")),
		verifyTransactions:  v.Bool("transaction.partition.verification.enable"),
		streamsGroups:       slices.Contains(v.List("group.coordinator.rebalance.protocols"), "streams"),
		groupWriteTimeout:   defaultTimeout,

		remoteFetchWait:          min(v.Millis("remote.fetch.max.wait.ms"), maxWait),
		remoteListOffsetsTimeout: v.Millis("remote.list.offsets.request.timeout.ms"),
		maxResolvedLoans:         v.Int("ottla.storage.cache.bytes") / resolvedDivisor,
		maxTieredLoans:           v.Int("ottla.storage.cache.bytes") / loanDivisor,
	}
	if v.IsSet("offsets.commit.timeout.ms") {
		l.groupWriteTimeout = v.Millis("offsets.commit.timeout.ms")
	}
	h.limits.Store(l) // two callers at once make the same value: harmless
	return l
}

// topicValues are the configs in force for a topic.
func (h *Handlers) topicValues(img *image.Image, name string) config.Values {
	v := h.Settings()
	v.Override = img.Config(config.Topic, name)
	return v
}

// checkBrokerChange checks new dynamic broker configs against this node's static ones, which the
// controller does not know. A nil value deletes a config; replace deletes all that are not named.
func (r *request) checkBrokerChange(of configResource, changes map[string]*string, replace, validateOnly bool) error {
	if of.of != kmsg.ConfigResourceTypeBroker {
		return nil
	}
	after, set := map[string]string{}, map[string]string{}
	if !replace {
		maps.Copy(after, r.Controller.Image().Config(config.Broker, of.name))
	}
	for name, value := range changes {
		if delete(after, name); value != nil {
			after[name], set[name] = *value, *value
		}
	}
	v := r.Settings()
	if of.name == "" {
		v.DynamicDefault = after
	} else {
		v.DynamicBroker = after
	}
	if err := config.CheckDynamic(set, v); err != nil {
		return protocol.Errorf(kerr.InvalidRequest, "%s", err)
	}
	omits := func(name string) bool { return replace && changes[name] == nil }
	if err := r.checkBackupChange(v, omits); err != nil {
		return err
	}
	touched := slices.Collect(maps.Keys(changes))
	if replace {
		touched = slices.AppendSeq(touched, maps.Keys(r.Controller.Image().Config(config.Broker, of.name)))
	}
	return r.checkStoreChange(of.name, after, touched, validateOnly)
}

// checkStoreChange has the node try out the key stores and trust stores that a change names. Only the
// node that has the files can do that.
func (r *request) checkStoreChange(broker string, after map[string]string, touched []string, validateOnly bool) error {
	touched = slices.DeleteFunc(touched, func(name string) bool { return !config.IsStoreSetting(name) })
	slices.Sort(touched)
	touched = slices.Compact(touched)
	if broker == strconv.Itoa(int(r.Broker)) && r.CheckStores != nil {
		if err := r.CheckStores(after, touched); err != nil {
			return protocol.Errorf(kerr.InvalidRequest, "%s", err)
		}
		if !validateOnly && r.AcceptStores != nil {
			r.AcceptStores(after, touched)
		}
		return nil
	}
	set := slices.DeleteFunc(touched, func(name string) bool {
		_, kept := after[name]
		return !kept
	})
	switch {
	case len(set) > 0 && broker == "":
		return protocol.Errorf(kerr.InvalidRequest, "Cannot update these configs at default cluster level, "+
			"broker id must be specified: [%s]", strings.Join(set, ", "))
	case len(set) > 0 && broker != strconv.Itoa(int(r.Broker)):
		return protocol.Errorf(kerr.InvalidRequest, "Only node %s can check its stores: send it the change of %s",
			broker, strings.Join(set, ", "))
	}
	return nil
}
