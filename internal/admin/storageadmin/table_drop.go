package storageadmin

// This file says what a topic could not rebuild after the drop of its table.

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/protocol"
	"ottla/protocol/config"
)

// DropForecast is what the drop of a table would cost.
type DropForecast struct {
	Warnings []string
	// Refusal says why the brokers would refuse the drop, as far as that is known. A refused drop loses nothing,
	// so it has no Warnings.
	Refusal error
}

// ForecastDrop does not fail, because a table must be droppable when it is damaged. What it cannot find out
// is a warning.
func ForecastDrop(ctx context.Context, cl *kgo.Client, name string) (f DropForecast) {
	subject := "table " + protocol.Printable(name)
	v, err := ViewTable(ctx, cl, name, false)
	if errors.Is(err, ErrNoTable) {
		f.Refusal = fmt.Errorf("cannot drop %s: %w", subject, ErrNoTable)
		return f
	}
	if err == nil && v.Mode != config.TableDisabled {
		f.Refusal = fmt.Errorf(`cannot drop %s: its topic still writes to it; first run "ottla topic alter %s"`,
			subject, admin.ShellName(v.Topic, "--set", config.IcebergMode+"=disabled"))
		return f
	}
	if err == nil && v.Loaded {
		f.Warnings = append(f.Warnings, fmt.Sprintf("the drop deletes %s with %s and %s", subject,
			admin.Quantity(int(v.Rows), "row"), admin.Quantity(int(v.Rejected), "rejected record")))
	}
	var losses []string
	if err == nil {
		losses, err = forecastLosses(ctx, cl, v)
	}
	if err != nil {
		losses = []string{fmt.Sprintf("it is not known what the topic can rebuild: rows whose records it no longer has "+
			"are gone for good, and an upsert table can get deleted rows back (%v)", err)}
	}
	f.Warnings = append(f.Warnings, losses...)
	return f
}

func forecastLosses(ctx context.Context, cl *kgo.Client, v *TableView) ([]string, error) {
	switch {
	case v.TopicDeleted:
		return []string{fmt.Sprintf("topic %s is deleted, so it can rebuild none of the rows, unless it is still in "+
			`the trash and you run "ottla topic restore %s"`, v.Topic, admin.ShellName(v.Topic))}, nil
	case v.Content == nil:
		return nil, errors.New("no broker has loaded the table")
	}
	topic := v.Content.Topic
	_, configs, err := admin.ReadConfigs(ctx, cl, kmsg.ConfigResourceTypeTopic, topic)
	if err != nil {
		return nil, admin.ToDescribeConfigs.Topic(topic).Cannot("read the configs of topic", err, "")
	}
	spans, err := admin.Position{Text: "start"}.Resolve(ctx, kadm.NewClient(cl), topic, nil)
	if err != nil {
		return nil, err
	}
	return describeLosses(v, spans, strings.Contains(configs["cleanup.policy"], "compact")), nil
}

// describeLosses compares a table with the offsets that its topic has.
func describeLosses(v *TableView, spans map[int32]admin.Span, compacted bool) (losses []string) {
	var gone, kept int64 // of the offsets that the table has passed
	for partition, position := range v.Content.Positions {
		if span := spans[int32(partition)]; position > 0 {
			gone += min(span.Next, position)
			kept += max(min(span.End, position)-span.Next, 0)
		}
	}
	say := func(format string, args ...any) {
		losses = append(losses, "topic "+v.Content.Topic+" "+fmt.Sprintf(format, args...))
	}
	// Each row stems from an offset of its own. A table need not have a row for an offset that is gone.
	switch held := v.Rows + v.Rejected; {
	case held > kept:
		say("no longer has the records of at least %d of these %d, which are gone for good", held-kept, held)
	case gone > 0:
		say("has deleted its first %s by retention or a trim, and any rows from there are gone for good",
			admin.Quantity(int(gone), "offset"))
	}
	if v.Rewound > 0 {
		say("has lost %s that the table keeps, and rows from there are gone for good",
			admin.Quantity(int(v.Rewound), "offset"))
	}
	switch {
	case compacted && v.Upsert:
		say("is compacted, so a large value that Debezium has left out of a key's latest record may be gone for good")
	case compacted:
		say("is compacted, so the rows of all but the latest record of each key may be gone for good")
	}
	if len(losses) == 0 {
		say("still has the offsets of all rows. A new table gets their records, except those that the topic deletes " +
			"until then or has compacted under an earlier cleanup.policy, and rejects those whose schemas were deleted")
	}
	// Retention and compaction work on each partition alone, so one can forget a key that another still has. The topic
	// may have been compacted earlier, and a new table may meet a key's records in another order.
	if v.Upsert && len(spans) > 1 {
		say("may have a key in several partitions, as after partitions were added. A new table can then have another " +
			"row for that key or none, and can bring deleted or outdated rows back")
	}
	return losses
}
