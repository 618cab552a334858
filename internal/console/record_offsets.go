package console

// This file decodes the records of __consumer_offsets, with the names of Kafka's record types.

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const offsetsTopic = "__consumer_offsets"

var errGroupRecord = errors.New("is not a valid record of a group coordinator")

// groupRecordKey has the fields of the keys of all record types.
type groupRecordKey struct {
	Group     string `json:"group"`
	Topic     string `json:"topic,omitempty"`
	Partition *int32 `json:"partition,omitempty"`
	Member    string `json:"member,omitempty"`
	Regex     string `json:"regex,omitempty"`
	TopicID   string `json:"topicId,omitempty"`
	Type      string `json:"type"`
}

// decodeGroupRecord returns the part "key" or "value" as JSON.
func decodeGroupRecord(record *kgo.Record, part string) ([]byte, error) {
	r := kbin.Reader{Src: record.Key}
	number := r.Int16()
	t, known := groupRecordTypes()[number]
	if !known {
		return nil, fmt.Errorf("has the unknown record type %d", number)
	}
	key := groupRecordKey{Type: t.name, Group: r.String()}
	switch t.per {
	case "partition":
		key.Topic, key.Partition = r.String(), new(r.Int32())
	case "member":
		key.Member = r.String()
	case "topic id":
		key.TopicID = r.String()
	case "regex":
		key.Regex = r.String()
	}
	if !r.Ok() {
		return nil, errGroupRecord
	}
	if part == "key" {
		return json.Marshal(key)
	}
	value, err := t.decode(record.Value)
	if err != nil {
		return nil, errGroupRecord
	}
	return json.Marshal(value)
}

// firstFlexibleVersion is where the values of commits and classic groups gain tagged fields. kmsg does not
// check the count of those, so it must not see them.
const firstFlexibleVersion = 4

func decodeOffsetCommit(b []byte) (any, error) {
	var v struct {
		Offset          int64  `json:"offset"`
		LeaderEpoch     *int32 `json:"leaderEpoch,omitempty"`
		Metadata        string `json:"metadata"`
		CommitTimestamp int64  `json:"commitTimestamp"`
	}
	r := &kbin.Reader{Src: b}
	version, readString := r.Int16(), r.String
	if version >= firstFlexibleVersion {
		readString = r.CompactString
	}
	if v.Offset = r.Int64(); version >= 3 {
		v.LeaderEpoch = new(r.Int32())
	}
	v.Metadata, v.CommitTimestamp = readString(), r.Int64()
	return v, r.Complete()
}

func decodeClassicGroup(b []byte) (any, error) {
	if (&kbin.Reader{Src: b}).Int16() >= firstFlexibleVersion { // the coordinator writes version 3
		return nil, errGroupRecord
	}
	v := kmsg.NewGroupMetadataValue()
	if err := v.ReadFrom(b); err != nil {
		return nil, err
	}
	members := []any{}
	for _, m := range v.Members {
		member := map[string]any{
			"memberId": m.MemberID, "instanceId": m.InstanceID, "clientId": m.ClientID, "clientHost": m.ClientHost,
			"rebalanceTimeoutMs": m.RebalanceTimeoutMillis, "sessionTimeoutMs": m.SessionTimeoutMillis,
			"subscription": m.Subscription, "assignment": m.Assignment,
		}
		var subscription kmsg.ConsumerMemberMetadata
		var assignment kmsg.ConsumerMemberAssignment
		if v.ProtocolType == "consumer" && subscription.ReadFrom(m.Subscription) == nil &&
			assignment.ReadFrom(m.Assignment) == nil {
			partitions := map[string][]int32{}
			for _, t := range assignment.Topics {
				partitions[t.Topic] = t.Partitions
			}
			member["subscription"], member["assignment"] = subscription.Topics, partitions
		}
		members = append(members, member)
	}
	return map[string]any{
		"protocolType": v.ProtocolType, "generation": v.Generation, "protocol": v.Protocol, "leader": v.Leader,
		"stateTimestamp": v.CurrentStateTimestamp, "members": members,
	}, nil
}
