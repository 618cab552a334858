package config

import (
	"fmt"
	"slices"
	"strings"

	"ottla/protocol/filter"
)

// ShareFilter names the group config that holds a queue's condition on headers.
const ShareFilter = "ottla.share.filter"

const (
	lockDurationName  = "share.record.lock.duration.ms"
	deliveryLimitName = "share.delivery.count.limit"
	isolationName     = "share.isolation.level"
	maxQueueLockMs    = 12 * 60 * 60 * 1000
)

// IsQueue reports whether the configs that a share group sets make it a queue. A queue never hands a
// consumer more records than it asks for, reads committed records by default, and may have locks of up to
// 12 hours and any delivery limit. Every other share group behaves as in Kafka.
//
// A group is a queue if it sets a config of a queue feature, or has the configs that every version of
// `ottla queue create` stores: an offset reset, and either copies in a dead-letter topic or an empty
// dead-letter topic name. There is no config for this alone, because older nodes would refuse it.
func IsQueue(configs map[string]string) bool {
	set := func(name string) bool {
		_, ok := configs[name]
		return ok
	}
	copies := strings.EqualFold(trim(configs["errors.deadletterqueue.copy.record.enable"]), "true")
	return set("share.auto.offset.reset") && set(dlqTopicName) && (copies || configs[dlqTopicName] == "") ||
		slices.ContainsFunc(queueRows, func(r groupRow) bool { return set(r.name) })
}

// NewQueueConfigs returns the configs that a new queue stores unless its creator sets them. They are not defaults of
// the table, because queues that exist keep their behaviour. Priority is not among them: it delivers nothing until a
// new leader has read the whole backlog.
func NewQueueConfigs() map[string]string {
	return map[string]string{"ottla.share.delay.enable": "true", "ottla.share.ttl.enable": "true"}
}

// queueDefault returns the default of a config in which a queue differs from a plain share group.
func (v Values) queueDefault(name string) (value string, ok bool) {
	if name == isolationName && IsQueue(v.Override) {
		return "read_committed", true
	}
	return v.pushDefault(name)
}

// largestLetter is the default max.message.bytes of a dead-letter topic: the 256 MiB to which a batch may decompress,
// and 1 MiB for the letter's headers. No other default would hold a copy of every record that a topic has accepted.
const largestLetter = "269484032"

// holdsAnyLetter reports whether a topic config defaults to largestLetter.
func (v Values) holdsAnyLetter(d *Definition) bool {
	return d.Name == "max.message.bytes" && v.Bool("errors.deadletterqueue.group.enable")
}

// extension is a group config that Kafka 4.4 lacks. DescribeConfigs shows it only for a group that
// sets it, so that every other group is described as Kafka describes it.
func extension(name string, kind Type, initial string, c check, doc string) groupRow {
	r := own(name, kind, initial, c, doc)
	r.extension = true
	return r
}

// queueRows turn on the queue features of a share group.
var queueRows = append([]groupRow{
	extension("ottla.share.delay.enable", Boolean, "false", nil,
		"Delays the records that have the header ottla.deliver.at or ottla.delay.ms. A new queue sets it."),
	extension("ottla.share.delay.ms", Long, "0", atLeast(0),
		"Delay of a record that has no delay of its own, from its arrival. Milliseconds."),
	extension("ottla.share.delay.max.ms", Long, "0", atLeast(0),
		"Longest delay, from the record's arrival; a longer one is shortened to this. 0 is no limit. Milliseconds."),
	extension("ottla.share.ttl.enable", Boolean, "false", nil,
		"Expires the records that have the header ottla.ttl.ms. A new queue sets it."),
	extension("ottla.share.ttl.ms", Long, "0", atLeast(0),
		"Time to live of a record that has none of its own, from its arrival. 0 is no limit. Milliseconds."),
	extension("ottla.share.ttl.action", String, "dead-letter", oneOf("dead-letter", "drop"),
		"What happens to an expired record. A group without a dead-letter topic drops it."),
	extension("share.release.backoff.mode", String, "off", oneOf("off", "fixed", "exponential"),
		"Whether a record waits before it is delivered again, and whether the wait doubles each time."),
	extension("share.release.backoff.ms", Long, "1000", atLeast(0),
		"Wait before the second delivery of a record. Milliseconds."),
	extension("share.release.backoff.max.ms", Long, "60000", atLeast(0),
		"Longest exponential backoff; 0 is no limit. Milliseconds."),
	extension("ottla.share.priority.enable", Boolean, "false", nil,
		"Delivers records by their header ottla.priority, from 9 down to 0. A record without it has 0."),
	extension("ottla.share.priority.aging.ms", Long, "0", atLeast(0),
		"A waiting record gains one level of priority in this time; 0 turns aging off. Milliseconds."),
	extension("ottla.share.order", String, "none", oneOf("none", "key"),
		"With key, a record is delivered only when all earlier records with its key are finished."),
	extension("ottla.share.order.on.failure", String, "continue", oneOf("continue", "block"),
		"Whether a key goes on after one of its records is rejected or reaches the delivery limit."),
	extension(ShareFilter, String, "", headerFilter,
		"Condition on headers, such as region = 'eu'. The group skips the records that do not meet it."),
}, pushGroupRows...)

func headerFilter(value string) error {
	if value == "" {
		return nil
	}
	_, err := filter.Parse(value)
	if len(value) > filter.MaxLength { // too long to repeat in the message
		return elementError{fmt.Sprintf("%.40s...", value), err.Error()}
	}
	return err
}

// checkQueueLimits refuses a delay or a backoff above the maximum that the group sets for it.
func (v Values) checkQueueLimits() error {
	for _, prefix := range []string{"ottla.share.delay", "share.release.backoff"} {
		value, limit := prefix+".ms", prefix+".max.ms"
		if v.IsSet(value) && v.IsSet(limit) && v.Int(limit) > 0 && v.Int(value) > v.Int(limit) {
			return wholeError(fmt.Sprintf("%s (%d) must not be greater than %s (%d)",
				value, v.Int(value), limit, v.Int(limit)))
		}
	}
	return nil
}
