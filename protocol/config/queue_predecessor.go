package config

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
)

// The group configs by which a queue that is deleted and created again starts afresh. The broker that deletes the
// group writes them. They do not make a group a queue.
const (
	DeletionPrefix = "ottla.queue."
	// QueueDeleted says that a deleted queue has left the group's other configs behind.
	QueueDeleted = DeletionPrefix + "deleted"
	// QueuePredecessor holds a Predecessor. It stays with the next queue, and outlives it.
	QueuePredecessor = DeletionPrefix + "predecessor"
)

var deletionRows = []groupRow{
	extension(QueueDeleted, Boolean, "false", nil,
		"The queue's group was deleted, so the next queue of this name does not inherit its configs. Brokers write it."),
	extension(QueuePredecessor, String, "", parsedBy(ParsePredecessor),
		"When a queue of this name was deleted, and where its topics ended. The next one starts there. "+
			"Brokers write it."),
}

// Predecessor is what is known of the deleted queues of one name. The zero value stands for none.
type Predecessor struct {
	DeletedMs int64
	// Ends has the end offsets of their topics and dead-letter topics, by topic id and partition. A list is empty if
	// the config cannot hold it.
	Ends map[string][]int64
}

// PredecessorOf reads a group's configs.
func PredecessorOf(configs map[string]string) Predecessor {
	p, _ := ParsePredecessor(configs[QueuePredecessor]) // the controller has checked it
	return p
}

// ParsePredecessor reads "MILLISECONDS ID:OFFSET,OFFSET ID:OFFSET".
func ParsePredecessor(value string) (p Predecessor, err error) {
	p.Ends = map[string][]int64{}
	fields := strings.Fields(value)
	if len(fields) == 0 {
		return p, nil
	}
	p.DeletedMs, err = strconv.ParseInt(fields[0], 10, 64)
	for _, field := range fields[1:] {
		id, list, _ := strings.Cut(field, ":")
		p.Ends[id] = nil
		for text := range strings.FieldsFuncSeq(list, func(r rune) bool { return r == ',' }) {
			end, invalid := strconv.ParseInt(text, 10, 64)
			p.Ends[id], err = append(p.Ends[id], end), errors.Join(err, invalid)
		}
	}
	return p, err
}

// String undoes ParsePredecessor.
func (p Predecessor) String() string {
	const idBytes = 24 // with its separators
	text, room := strconv.FormatInt(p.DeletedMs, 10), math.MaxInt16-idBytes*(len(p.Ends)+1)
	for _, id := range slices.Sorted(maps.Keys(p.Ends)) {
		list := strings.ReplaceAll(strings.Trim(fmt.Sprint(p.Ends[id]), "[]"), " ", ",")
		if len(list) > room {
			list = ""
		}
		text, room = text+" "+id+":"+list, room-len(list)
	}
	return text
}

// End returns the offset below which a partition's records belong to a deleted queue. end is the partition's end.
func (p Predecessor) End(topicID string, partition int32, end int64) int64 {
	switch ends, used := p.Ends[topicID]; {
	case used && len(ends) == 0:
		return end
	case int(partition) < len(ends):
		return min(ends[partition], end)
	}
	return 0
}

// LeftByDeletedQueue reports whether the configs of a group that does not exist are those of a deleted queue.
func LeftByDeletedQueue(configs map[string]string) bool {
	return strings.EqualFold(trim(configs[QueueDeleted]), "true")
}

// QueueRemoval returns the changes that remove a deleted queue's configs.
func QueueRemoval(configs map[string]string) map[string]*string {
	unset := map[string]*string{QueueDeleted: nil}
	for name := range configs {
		if name != QueuePredecessor {
			unset[name] = nil
		}
	}
	return unset
}
