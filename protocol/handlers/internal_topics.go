package handlers

import (
	"math"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/nullable"
	"ottla/protocol"
	"ottla/protocol/config"
)

const (
	offsetsTopic      = "__consumer_offsets"
	transactionsTopic = "__transaction_state"
	shareStateTopic   = "__share_group_state"
)

// The catalog gets a few records for each object, so it needs few partitions. Small segments are
// compacted sooner, and so load faster.
const (
	catalogPartitions   = 8
	catalogSegmentBytes = 16 << 20
)

// registrySegmentBytes is small too, but holds the largest batch that the schema registry writes.
const registrySegmentBytes = 16 << 20

// leastSegment is Kafka 4's least segment.bytes. Internal topics get it if the broker's configuration asks for less.
const leastSegment = 1 << 20

func (h *Handlers) newTopic(name string) kmsg.CreateTopicsRequestTopic {
	return AutomaticTopic(name, h.Settings())
}

// AutomaticTopic describes a topic that a broker creates by itself, with what Kafka gives to its
// internal topics. The controller chooses whatever the broker's configs v leave open.
func AutomaticTopic(name string, v config.Values) kmsg.CreateTopicsRequestTopic {
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic = name
	ifSet := func(name string) int64 {
		if v.IsSet(name) {
			return v.Int(name)
		}
		return -1
	}
	set := func(name, value string) {
		k := kmsg.NewCreateTopicsRequestTopicConfig()
		k.Name, k.Value = name, &value
		t.Configs = append(t.Configs, k)
	}
	internal := func(policy, compression string, segmentBytes int64) {
		set("cleanup.policy", policy)
		set("compression.type", compression)
		set("segment.bytes", strconv.FormatInt(max(segmentBytes, leastSegment), 10))
	}
	var partitions, factor int64
	switch name {
	case offsetsTopic:
		partitions, factor = v.Int("offsets.topic.num.partitions"), ifSet("offsets.topic.replication.factor")
		internal("compact", "producer", v.Int("offsets.topic.segment.bytes"))
	case transactionsTopic:
		partitions = v.Int("transaction.state.log.num.partitions")
		factor = ifSet("transaction.state.log.replication.factor")
		internal("compact", "uncompressed", v.Int("transaction.state.log.segment.bytes"))
		set("unclean.leader.election.enable", "false")
		if minISR := ifSet("transaction.state.log.min.isr"); minISR > 0 {
			set("min.insync.replicas", strconv.FormatInt(minISR, 10))
		}
	case shareStateTopic:
		partitions = v.Int("share.coordinator.state.topic.num.partitions")
		factor = ifSet("share.coordinator.state.topic.replication.factor")
		internal("delete", "producer", v.Int("share.coordinator.state.topic.segment.bytes"))
		set("retention.ms", "-1") // only the share coordinator knows which records are redundant
		set("retention.bytes", "-1")
		if minISR := ifSet("share.coordinator.state.topic.min.isr"); minISR > 0 {
			set("min.insync.replicas", strconv.FormatInt(minISR, 10))
		}
	case protocol.CatalogTopic: // the controller adds the configs that the catalog depends on
		partitions, factor = catalogPartitions, ifSet("offsets.topic.replication.factor")
		internal("compact", "producer", catalogSegmentBytes)
	case protocol.RegistryTopic: // likewise
		partitions, factor = 1, ifSet("offsets.topic.replication.factor")
		internal("compact", "producer", registrySegmentBytes)
	default:
		partitions, factor = ifSet("num.partitions"), ifSet("default.replication.factor")
	}
	t.NumPartitions, t.ReplicationFactor = int32(partitions), int16(min(factor, math.MaxInt16))
	return t
}

// createTopic has the controller create an internal topic, and answers when it has, or has not: the image tells. Several callers at once are told that the topic exists.
func (r *request) createTopic(name string, timeout time.Duration, answer func() kmsg.Response) kmsg.Response {
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Version = create.MaxVersion()
	create.Topics = append(create.Topics, r.newTopic(name))
	return submit(r, int32(timeout.Milliseconds()), create, func(created *kmsg.CreateTopicsResponse, err error) kmsg.Response {
		if created != nil {
			for _, t := range created.Topics {
				if t.ErrorCode != 0 && r.Controller.Image().Topic(name) == nil {
					r.Logger.Warn("cannot create internal topic", "topic", name, "code", t.ErrorCode,
						"reason", nullable.OrEmpty(t.ErrorMessage))
				}
			}
		}
		return answer()
	})
}
