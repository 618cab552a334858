package groupadmin

import (
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/internal/admin"
)

// maxListBytes keeps a line of the undo command below what a terminal takes as one line of input.
const maxListBytes = 800

// Undo returns the offsets that the reset replaces, as lists for ParseOffsets.
func (p ResetPlan) Undo() (lists []string) {
	for _, o := range p.After.Sorted() {
		entry := fmt.Sprintf("%d=none", o.Partition)
		if p.skippedFrom != nil {
			entry = fmt.Sprintf("%d=%d", o.Partition, *p.skippedFrom)
		}
		if before := p.Previous(o.Topic, o.Partition); before.At >= 0 {
			entry = fmt.Sprintf("%d=%d", o.Partition, before.At)
			if before.Metadata != "" { // Kafka Streams keeps its stream time there
				entry += "/" + url.QueryEscape(before.Metadata)
			}
		}
		last := len(lists) - 1
		if last >= 0 && strings.HasPrefix(lists[last], o.Topic+":") && len(lists[last])+len(entry) < maxListBytes {
			lists[last] += "," + entry
		} else {
			lists = append(lists, o.Topic+":"+entry)
		}
	}
	return lists
}

// UndoCommand returns the shell command that undoes the reset. flags say how to reach the cluster.
func (p ResetPlan) UndoCommand(group string, flags ...string) string {
	var lines []string
	for _, list := range p.Undo() {
		lines = append(lines, "--offsets "+admin.ShellQuote(list))
	}
	offsets := strings.Join(lines, " \\\n  ")
	return "ottla group reset-offsets " + admin.ShellName(group, append(slices.Clip(flags), offsets)...)
}

// UndoCaveat says what the undo does not restore, or is empty.
func (p ResetPlan) UndoCaveat() string {
	if !p.IsQueue {
		return ""
	}
	return "The queue then delivers every record from these offsets on, also those that it had finished out of order."
}

// ParseOffsets reads lists of the form TOPIC:PARTITION=OFFSET[/METADATA],... The offset "none" becomes -1.
func ParseOffsets(lists []string) (kadm.Offsets, error) {
	offsets := kadm.Offsets{}
	for _, list := range lists {
		topic, entries, _ := strings.Cut(list, ":")
		for entry := range strings.SplitSeq(entries, ",") {
			o, valid := parseOffset(topic, entry)
			if !valid {
				return nil, fmt.Errorf("invalid offset %q of topic %q: use the form orders:0=15,1=none", entry, topic)
			}
			if _, repeated := offsets.Lookup(topic, o.Partition); repeated {
				return nil, fmt.Errorf("partition %d of topic %q has more than one offset", o.Partition, topic)
			}
			offsets.Add(o)
		}
	}
	return offsets, nil
}

func parseOffset(topic, entry string) (_ kadm.Offset, valid bool) {
	index, value, _ := strings.Cut(entry, "=")
	partition, err := strconv.ParseUint(index, 10, 31)
	o := kadm.Offset{Topic: topic, Partition: int32(partition), At: -1, LeaderEpoch: -1}
	if err != nil || topic == "" {
		return o, false
	}
	if value == "none" {
		return o, true
	}
	number, escaped, _ := strings.Cut(value, "/")
	at, numberErr := strconv.ParseUint(number, 10, 63)
	o.At = int64(at)
	o.Metadata, err = url.QueryUnescape(escaped)
	return o, numberErr == nil && err == nil
}
