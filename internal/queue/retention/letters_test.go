package retention

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/group/share/state"
	"ottla/log"
	"ottla/log/batch"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/config"
)

var lettersID = protocol.TopicID{1}

// logOfLetters has the offsets 0 to 4.
func logOfLetters(t *testing.T, retentionMs int64) *log.Log {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	quiet := slog.New(slog.DiscardHandler)
	store, err := log.OpenStore(log.StoreOptions{FS: vfs.NewMem(), Dirs: []string{"d"}, Logger: quiet})
	check(err)
	t.Cleanup(func() { check(store.Close()) })
	c := log.DefaultConfig()
	c.RetentionMs = retentionMs
	l, err := store.Open(protocol.TopicPartition{Topic: "dlq.q"}, lettersID, c, log.NopObserver{})
	check(err)
	for range 5 {
		builder := batch.NewBuilder()
		builder.Add(time.Now().UnixMilli(), nil, []byte("letter"))
		check(l.Append(builder.Build(nil), log.AppendOptions{}, &log.AppendInfo{}))
	}
	return l
}

func TestTheDefaultRetentionWaitsForDeadLetters(t *testing.T) {
	const week = 7 * 24 * 3600 * 1000
	set := func(scope config.Scope, resource, name, value string) *record.Record {
		return record.Of(&record.Config{ResourceType: int32(scope), ResourceName: resource, Name: name, Value: &value})
	}
	onQueue := func(name, value string) *record.Record { return set(config.Group, "q", name, value) }
	for name, c := range map[string]struct {
		change       *record.Record
		retentionMs  int64
		redriven     protocol.Offset
		isDenied     bool
		expiresBelow protocol.Offset
	}{
		"nothing is redriven": {nil, week, protocol.NoOffset, false, 0},
		"some are redriven":   {nil, week, 2, false, 2},
		"all are redriven":    {nil, week, 5, false, 5},
		"the topic's retention": {
			set(config.Topic, "dlq.q", "retention.ms", "604800000"), week, protocol.NoOffset, false, 5,
		},
		"the broker's retention": {nil, 1000, protocol.NoOffset, false, 5},
		"a deleted queue":        {onQueue(config.QueueDeleted, "true"), week, protocol.NoOffset, false, 5},
		"a predecessor's letters": {
			onQueue(config.QueuePredecessor, "1 "+lettersID.String()+":3"), week, protocol.NoOffset, false, 3,
		},
		"a dead-letter queue": {onQueue("ottla.sqs.redrive.target", "dlq.q:other"), week, protocol.NoOffset, false, 5},
		"no rights":           {nil, week, protocol.NoOffset, true, 5},
	} {
		t.Run(name, func(t *testing.T) {
			records := []*record.Record{
				record.Of(&record.Topic{Name: "dlq.q", Id: lettersID[:]}),
				set(config.Topic, "dlq.q", "errors.deadletterqueue.group.enable", "true"),
				onQueue("errors.deadletterqueue.topic.name", "dlq.q"), onQueue("ottla.share.order", "none"),
			}
			if c.change != nil {
				records = append(records, c.change)
			}
			img, _ := image.Empty().Apply(1, 1, records)
			o := Options{
				Image: func() *image.Image { return img }, Refresh: func(context.Context) error { return nil },
				MayFinish:       func(*image.Image, string, string) bool { return false },
				HasConsumer:     func(string, string) bool { return false },
				MayWriteLetters: func(string, string) bool { return !c.isDenied },
				Positions: func(_ context.Context, keys []state.Key) (positions []state.Position) {
					for _, key := range keys {
						if key != (state.Key{Group: "ottla.redrive.q", TopicID: lettersID}) {
							t.Errorf("asked for %+v", key)
						}
						positions = append(positions, state.Position{Unfinished: c.redriven})
					}
					return positions
				},
			}
			l := logOfLetters(t, c.retentionMs)
			permits, err := findPermits(t.Context(), o, stateListings{}, []*log.Log{l}, map[*log.Log]protocol.Offset{l: 5})
			if got := permits[partitionOf(l)].hold.from; err != nil || got != c.expiresBelow {
				t.Errorf("letters expire below %d, want %d: %v", got, c.expiresBelow, err)
			}
		})
	}
}
