package fault

// This file finds and fails the parts of requests and responses. kmsg gives their fields the same names in every API.

import (
	"reflect"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

// part is a topic, or one of its partitions.
type part struct {
	name      string // also if the message has only the id
	id        protocol.TopicID
	partition int32 // -1 for the whole topic
}

// selector finds the parts of an API's messages that a rule covers.
type selector struct {
	rule      Rule
	scope     scope
	topicName func(protocol.TopicID) string
}

// find returns the covered parts of a request or response.
func (s selector) find(message any) (found []part) {
	s.filter(message, func(p part) bool {
		found = append(found, p)
		return true
	})
	return found
}

// remove takes the covered parts out of a message, and returns them. isLeft says that the message has others.
func (s selector) remove(message any) (removed []part, isLeft bool) {
	isLeft = s.filter(message, func(p part) bool {
		removed = append(removed, p)
		return false
	})
	return removed, isLeft
}

// filter asks for each covered part whether it stays, and reports whether any part does.
func (s selector) filter(message any, stays func(part) bool) bool {
	return keepIf(reflect.ValueOf(message).Elem().FieldByName("Topics"), func(topic reflect.Value) bool {
		p := part{partition: -1}
		if name := reflect.Indirect(topic.FieldByName("Topic")); name.IsValid() {
			p.name = name.String()
		}
		if id := topic.FieldByName("TopicID"); id.IsValid() {
			p.id = id.Interface().([16]byte)
		}
		if p.name == "" && !p.id.IsZero() {
			p.name = s.topicName(p.id)
		}
		if s.scope == byTopic {
			return !s.rule.covers(p.name, p.partition) || stays(p)
		}
		return keepIf(topic.FieldByName("Partitions"), func(partition reflect.Value) bool {
			p.partition = int32(partition.FieldByName("Partition").Int())
			return !s.rule.covers(p.name, p.partition) || stays(p)
		})
	})
}

// keepIf deletes the other elements of a slice, and reports whether any is left.
func keepIf(slice reflect.Value, keep func(reflect.Value) bool) bool {
	kept := 0
	for n := range slice.Len() {
		if keep(slice.Index(n)) {
			slice.Index(kept).Set(slice.Index(n))
			kept++
		}
	}
	slice.SetLen(kept)
	return kept > 0
}

// addFailures gives a response an entry with an error for each part.
func addFailures(resp kmsg.Response, parts []part, failure *kerr.Error) {
	topics := reflect.ValueOf(resp).Elem().FieldByName("Topics")
	for _, p := range parts {
		entry := topicEntry(topics, p)
		if p.partition >= 0 {
			entry = appendEntry(entry.FieldByName("Partitions"))
			set(entry, "Partition", p.partition)
			for _, offset := range []string{"BaseOffset", "HighWatermark"} {
				set(entry, offset, int64(-1))
			}
			set(entry, "RecordBatches", []byte{})
		}
		set(entry, "ErrorCode", failure.Code)
	}
}

// topicEntry returns the entry of a part's topic, which it adds if there is none.
func topicEntry(topics reflect.Value, p part) reflect.Value {
	for _, topic := range topics.Seq2() {
		name, id := reflect.Indirect(topic.FieldByName("Topic")), topic.FieldByName("TopicID")
		if (name.IsValid() && name.String() != "" && name.String() == p.name) ||
			(id.IsValid() && !p.id.IsZero() && id.Interface() == [16]byte(p.id)) {
			return topic
		}
	}
	topic := appendEntry(topics)
	set(topic, "Topic", p.name)
	set(topic, "Topic", &p.name)
	set(topic, "TopicID", [16]byte(p.id))
	return topic
}

func appendEntry(slice reflect.Value) reflect.Value {
	entry := reflect.New(slice.Type().Elem())
	entry.MethodByName("Default").Call(nil)
	slice.Set(reflect.Append(slice, entry.Elem()))
	return slice.Index(slice.Len() - 1)
}

// set changes nothing if the struct has no field of that name and type.
func set(entry reflect.Value, field string, value any) {
	if f := entry.FieldByName(field); f.IsValid() && f.Type() == reflect.TypeOf(value) {
		f.Set(reflect.ValueOf(value))
	}
}

// failWhole replaces a response with the one that has nothing but an error. It is for the APIs of byRequest.
func failWhole(resp kmsg.Response, failure *kerr.Error) {
	switch r := resp.(type) {
	case *kmsg.FindCoordinatorResponse:
		r.NodeID, r.Host, r.Port = -1, "", -1
		for n, c := range r.Coordinators {
			r.Coordinators[n] = kmsg.FindCoordinatorResponseCoordinator{
				Key: c.Key, NodeID: -1, Port: -1, ErrorCode: failure.Code,
			}
		}
	case *kmsg.OffsetFetchResponse:
		if r.Version < 2 { // it has only the partitions' errors
			all, _ := selector{scope: byPartition}.remove(r)
			addFailures(r, all, failure)
		} else {
			r.Topics = nil
		}
		for n, g := range r.Groups {
			r.Groups[n] = kmsg.OffsetFetchResponseGroup{Group: g.Group, ErrorCode: failure.Code}
		}
	}
	set(reflect.ValueOf(resp).Elem(), "ErrorCode", failure.Code)
}
