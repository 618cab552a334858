package config

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"ottla/internal/base/lazy"
)

// GroupOverride is the source of a value that is set for one group.
const GroupOverride Source = 8

// groupRow is a config of one group. Unless it says otherwise, it takes its type, default,
// documentation and effect from its synonym, the broker config that it falls back to.
type groupRow struct {
	row
	synonym   string
	low, high string // the broker configs that bound it; empty if there is none
	internal  bool   // Kafka describes it only where it is set
	extension bool   // Kafka does not have it
}

// follows is a config that overrides the broker config "group."+name.
func follows(name string, c check) groupRow {
	return groupRow{row: row{name: name, check: c}, synonym: "group." + name}
}

// ranged is a config TYPE.REST that lies between group.TYPE.min.REST and group.TYPE.max.REST.
func ranged(name string, least int64) groupRow {
	r := follows(name, atLeast(least))
	groupType, rest, _ := strings.Cut(name, ".")
	r.low, r.high = "group."+groupType+".min."+rest, "group."+groupType+".max."+rest
	return r
}

// own is a config without a synonym.
func own(name string, kind Type, initial string, c check, doc string) groupRow {
	return groupRow{row: row{name, kind, initial, ClusterWide, applied, c, doc}}
}

// hidden is a config that Kafka accepts but does not document. It overrides the broker config
// "group."+name, and has an effect if that has one.
func hidden(name string, kind Type, initial string, c check, doc string) groupRow {
	r := own(name, kind, initial, c, doc)
	r.internal, r.synonym = true, "group."+name
	return r
}

// within names the broker configs that bound r.
func (r groupRow) within(low, high string) groupRow {
	r.low, r.high = low, high
	return r
}

const (
	assignorName = "streams.assignor.name"
	rackTagsName = "streams.rack.aware.assignment.tags"
	dlqTopicName = "errors.deadletterqueue.topic.name"
	offloadDoc   = "Runs the group's assignor on a background thread."
)

// groupConfigRows are in the order in which Kafka checks their bounds.
var groupConfigRows = append([]groupRow{
	ranged("consumer.heartbeat.interval.ms", 1),
	ranged("consumer.session.timeout.ms", 1),
	ranged("consumer.assignment.interval.ms", 0),
	ranged("share.heartbeat.interval.ms", 1),
	ranged("share.session.timeout.ms", 1),
	ranged(lockDurationName, 1000),
	ranged(deliveryLimitName, 1),
	ranged("share.partition.max.record.locks", 100),
	ranged("share.assignment.interval.ms", 0),
	ranged("streams.heartbeat.interval.ms", 1),
	ranged("streams.session.timeout.ms", 1),
	{
		row:     row{name: "streams.num.standby.replicas", check: atLeast(0)},
		synonym: "group.streams.num.standby.replicas", high: "group.streams.max.standby.replicas",
	},
	ranged("streams.assignment.interval.ms", 0),
	follows("streams.initial.rebalance.delay.ms", atLeast(0)),
	follows(rackTagsName, noEmptyElement),
	{
		row: row{assignorName, String, "sticky", ClusterWide, inert, nil,
			"Task assignor of a streams group, one of group.streams.assignors. The default is the first of them."},
		synonym: "group.streams.assignors",
	},
	own("share.auto.offset.reset", String, "latest", shareOffsetReset,
		"Where a share group starts in a partition: earliest, latest or by_duration:PnDTnHnMn.nS."),
	own(isolationName, String, "read_uncommitted", oneOf("read_committed", "read_uncommitted"),
		"Whether a share group gets the records of open and aborted transactions. A queue defaults to read_committed."),
	own("share.renew.acknowledge.enable", Boolean, "true", nil,
		"Lets the members of a share group renew their record locks."),
	own(dlqTopicName, String, "", nil, "Topic for the records that a share group cannot deliver."),
	own("errors.deadletterqueue.copy.record.enable", Boolean, "false", nil,
		"Copies the whole record to the dead-letter topic, and not only its position."),
	hidden("consumer.assignor.offload.enable", Boolean, "true", nil, offloadDoc),
	hidden("share.assignor.offload.enable", Boolean, "true", nil, offloadDoc),
	hidden("streams.assignor.offload.enable", Boolean, "true", nil, offloadDoc),
	hidden("streams.task.offset.interval.ms", Int, "60000", atLeast(1),
		"Time between a streams member's reports of its changelog offsets. Milliseconds.").
		within("group.streams.min.task.offset.interval.ms", ""),
	hidden("streams.num.warmup.replicas", Int, "2", atLeast(0), "Maximum warm-up tasks of a streams group.").
		within("", "group.streams.max.warmup.replicas"),
	hidden("streams.acceptable.recovery.lag", Long, "10000", atLeast(0),
		"Changelog lag up to which a member counts as caught up with a task."),
}, slices.Concat(queueRows, sqsGroupRows, deletionRows)...)

func groupTable() []*Definition {
	brokers := brokerTables()
	var out []*Definition
	for _, r := range groupConfigRows {
		at := slices.IndexFunc(brokers, func(d *Definition) bool { return d.Name == r.synonym })
		if at < 0 {
			out = append(out, r.definition(Group, nil))
			continue
		}
		b := brokers[at]
		r.mode, r.effect = ClusterWide, effect(b.Applied)
		d := r.definition(Group, []Synonym{{b.Name, 1}})
		d.Internal = r.internal
		if r.doc == "" {
			d.Type, d.Default, d.HasDefault, d.Doc = b.Type, b.Default, b.HasDefault, b.Doc
		}
		out = append(out, d)
	}
	return out
}

func groupRowOf(name string) groupRow {
	if at := slices.IndexFunc(groupConfigRows, func(r groupRow) bool { return r.name == name }); at >= 0 {
		return groupConfigRows[at]
	}
	return groupRow{}
}

// GroupBounds names the broker configs that hold the least and the greatest value of a group config.
// A name is empty if there is no such bound. A queue has wider bounds; see IsQueue.
func GroupBounds(name string) (low, high string) {
	r := groupRowOf(name)
	return r.low, r.high
}

// groupValue is Value for a group config.
func (v Values) groupValue(d *Definition) (string, Source) {
	if value, ok := v.override(d); ok {
		return d.normalize(value), GroupOverride
	}
	if value, ok := v.queueDefault(d.Name); ok {
		return value, Default
	}
	if len(d.Synonyms) == 0 {
		return d.Default, Default
	}
	value, source := v.Value(Lookup(Broker, d.Synonyms[0].Name))
	if d.Name == assignorName {
		value, _, _ = strings.Cut(value, ",")
	}
	return value, source
}

// groupSynonyms is Synonyms for a group config.
func (v Values) groupSynonyms(d *Definition) (out []Entry) {
	if value, source := v.groupValue(d); source == GroupOverride {
		out = append(out, Entry{d.Name, value, source})
	}
	if value, ok := v.queueDefault(d.Name); ok {
		return append(out, Entry{d.Name, value, Default})
	}
	if len(d.Synonyms) == 0 {
		return append(out, Entry{d.Name, d.Default, Default})
	}
	return append(out, v.brokerEntries(d.Synonyms[0].Name, d.Synonyms)...)
}

func (v Values) boundsOf(r groupRow) (low, high int64) {
	low, high = math.MinInt64, math.MaxInt64
	if r.low != "" {
		low = v.Int(r.low)
	}
	if r.high != "" {
		high = v.Int(r.high)
	}
	switch {
	case r.name == lockDurationName && IsQueue(v.Override):
		high = maxQueueLockMs
	case r.name == deliveryLimitName && IsQueue(v.Override):
		low, high = 1, math.MaxInt32
	}
	return low, high
}

// clamp moves a group's own value into this broker's bounds. They may have changed since the value
// was accepted, or differ from the controller's.
func (v Values) clamp(name, value string) string {
	r := groupRowOf(name)
	if r.low == "" && r.high == "" {
		return value
	}
	low, high := v.boundsOf(r)
	return strconv.FormatInt(min(max(parseInt(name, value), low), high), 10)
}

// ValidateGroup checks v.Override, the configs of one group, against the table and against the
// bounds that v's other layers set. The messages are Kafka's.
func ValidateGroup(v Values) error {
	names := sortedKeys(v.Override)
	for _, name := range names {
		if Lookup(Group, name) == nil {
			return wholeError("Unknown group config name: " + name)
		}
	}
	if tags := splitList(v.Override[rackTagsName]); len(slices.Compact(slices.Sorted(slices.Values(tags)))) < len(tags) {
		return wholeError(rackTagsName + " must not contain duplicate tag keys.")
	}
	for _, name := range names {
		d := *Lookup(Group, name)
		if name == deliveryLimitName && !IsQueue(v.Override) {
			d.check = atLeast(2) // Kafka's check and message
		}
		if err := d.Validate(v.Override[name]); err != nil {
			return err
		}
	}
	for _, r := range groupConfigRows {
		if err := v.checkBounds(r); err != nil {
			return err
		}
	}
	offered := v.List("group.streams.assignors")
	if name, set := v.Override[assignorName]; set && !slices.Contains(offered, trim(name)) {
		return wholeError(fmt.Sprintf("%s '%s' is not a registered task assignor. Registered assignors are: [%s].",
			assignorName, trim(name), strings.Join(offered, ", ")))
	}
	for _, groupType := range []string{"consumer", "share", "streams"} {
		session, heartbeat := groupType+".session.timeout.ms", groupType+".heartbeat.interval.ms"
		if (v.Override[session] != "" || v.Override[heartbeat] != "") && v.Int(session) <= v.Int(heartbeat) {
			return wholeError(session + " must be greater than " + heartbeat)
		}
	}
	if strings.HasPrefix(trim(v.Override[dlqTopicName]), "__") {
		return wholeError(dlqTopicName + ": DLQ topic name must not start with '__'")
	}
	if err := v.checkPush(); err != nil {
		return err
	}
	return v.checkQueueLimits()
}

func (v Values) checkBounds(r groupRow) error {
	value, set := v.Override[r.name]
	if !set || r.low == "" && r.high == "" {
		return nil
	}
	low, high := v.boundsOf(r)
	switch n := parseInt(r.name, trim(value)); {
	case n >= low && n <= high:
		return nil
	case r.high == "":
		return wholeError(fmt.Sprintf("%s must be greater than or equal to %d", r.name, low))
	case r.low == "":
		return wholeError(fmt.Sprintf("%s must be less than or equal to %d", r.name, high))
	}
	return wholeError(fmt.Sprintf("%s must be in the range %d to %d inclusive.", r.name, low, high))
}

func noEmptyElement(value string) error {
	if slices.Contains(splitList(value), "") {
		return errEmptyElement
	}
	return nil
}

// isoDuration matches PnDTnHnMn.nS, and also "P" and forms that end in "T", which are no durations.
var isoDuration = lazy.Regexp(`^(?i)\+?P(\d{1,9}D)?(T(\d{1,9}H)?(\d{1,9}M)?(\d{1,18}([.,]\d{0,9})?S)?)?$`)

func shareOffsetReset(value string) error {
	duration, byDuration := strings.CutPrefix(value, "by_duration:")
	if value == "earliest" || value == "latest" ||
		byDuration && isoDuration().MatchString(duration) && strings.TrimRight(duration, "PTpt") == duration {
		return nil
	}
	return errors.New("Invalid value `" + value + "` for configuration share.auto.offset.reset. " +
		"The value must be either 'earliest', 'latest' or of the format 'by_duration:<PnDTnHnMn.nS>'.")
}
