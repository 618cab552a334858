package decide

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/base/marker"
	"ottla/internal/meta/trash"
	"ottla/protocol"
	"ottla/protocol/config"
)

func TestWhichDeletionsGoToTheTrash(t *testing.T) {
	for name, c := range map[string]struct {
		level                     int32
		bootstrapped, purge, kept bool
		static, topic             string
	}{
		"new cluster":      {level: 8, bootstrapped: true, topic: "t", kept: true},
		"turned off":       {level: 8, bootstrapped: true, topic: "t", static: "0"},
		"purged":           {level: 8, bootstrapped: true, topic: "t", purge: true},
		"internal":         {level: 8, bootstrapped: true, topic: "__consumer_offsets"},
		"upgraded":         {level: 8, topic: "t"},
		"upgraded and set": {level: 8, topic: "t", static: "1000", kept: true},
		"not finalized":    {level: 7, topic: "t", static: "1000"},
	} {
		v, env := threeBrokers()
		apply := func(rs ...*record.Record) { v, _ = v.Apply(v.Offset()+1, 1, rs) }
		decide := func(req kmsg.Request) error {
			out, err := Decide(env, v, time.Unix(1, 0), protocol.Itself, req)
			apply(out.Records...)
			return err
		}
		apply(record.Of(&record.FeatureLevel{Name: record.Feature, Level: c.level}))
		if c.bootstrapped {
			apply(image.TrashMark())
		}
		if c.static != "" {
			env.Static = map[string]string{marker.TrashMs: c.static}
		}
		topics := []kmsg.CreateTopicsRequestTopic{{Topic: c.topic, NumPartitions: 1, ReplicationFactor: 1}}
		if err := decide(&kmsg.CreateTopicsRequest{Topics: topics}); err != nil || v.TopicCount() != 1 {
			t.Fatalf("%s: no topic: %v", name, err)
		}
		deletion := &kmsg.DeleteTopicsRequest{TopicNames: []string{c.topic}}
		if c.purge {
			deletion.UnknownTags.Set(trash.PurgeTag, nil)
		}
		err := decide(deletion)
		v, _ = image.Empty().Apply(v.Offset(), 1, slices.Collect(v.Snapshot()))
		if err != nil || v.Live().PartitionCount() != 0 || (len(v.Trash()) == 1) != c.kept {
			t.Errorf("%s: the trash has %v: %v", name, v.Trash(), err)
		}
		for _, kept := range v.Trash() {
			for _, as := range []string{"a/b", kept.Name, protocol.RegistryTopic, protocol.MetadataTopic} {
				restore := trash.Request{Action: trash.Restore, ID: kept.ID, As: as}
				if decide(trash.Change{Request: restore}.Envelope()) == nil {
					t.Errorf("%s: restored as %s", name, as)
				}
			}
		}
	}
}

// trashOf returns a cluster with topics in the trash, which were deleted a millisecond apart.
func trashOf(topics int) (*image.Image, Env) {
	v, env := threeBrokers()
	level := &record.FeatureLevel{Name: record.Feature, Level: int32(record.LevelOfUndo)}
	records := []*record.Record{record.Of(level), image.TrashMark()}
	for n := range topics {
		id := protocol.TopicID{1, byte(n >> 8), byte(n)}
		records = append(records, record.Of(&record.Topic{
			Name: trash.HiddenName(id), Id: id[:], Trashed: &record.Trashed{Name: "t", DeletedMs: int64(n)},
		}))
	}
	v, _ = v.Apply(v.Offset()+1, 1, records)
	return v, env
}

func TestFullMetadataAllowsARestoreFromTheTrash(t *testing.T) {
	v, env := trashOf(1)
	env.MetadataFull = true
	restore := trash.Change{Request: trash.Request{Action: trash.Restore, ID: v.Trash()[0].ID, As: "t"}}
	out, err := Decide(env, v, time.Unix(60, 0), protocol.Itself, restore.Envelope())
	v, _ = v.Apply(v.Offset()+1, 1, out.Records)
	if err != nil || v.Topic("t") == nil {
		t.Errorf("the topic is not restored: %v", err)
	}
}

func TestTheTrashKeepsItsNewestTopics(t *testing.T) {
	v, env := trashOf(trash.MaxTopics + 2)
	expire := trash.Change{Request: trash.Request{Action: trash.Expire}}
	out, err := Decide(env, v, time.Unix(60, 0), protocol.Itself, expire.Envelope())
	v, _ = v.Apply(v.Offset()+1, 1, out.Records)
	_, reason := v.LastEarlyPurge()
	if err != nil || reason == "" || len(v.Trash()) != trash.MaxTopics || v.Trash()[0].Trashed.DeletedMs != 2 {
		t.Errorf("%d topics are left, for the reason %q: %v", len(v.Trash()), reason, err)
	}
}

func TestARecoveryHoldsTheTrashAlthoughItsClockIsBehind(t *testing.T) {
	v, _ := trashOf(2)
	v, _ = v.Apply(v.Offset()+1, 1, v.TrashHoldRecords(time.Unix(-60, 0)))
	if n := len(v.PurgeableTrash()); n > 0 {
		t.Errorf("%d topics may be purged", n)
	}
}

func TestAReservedNameHidesNothingOutsideTheTrash(t *testing.T) {
	v, _ := trashOf(1)
	id, owner := protocol.TopicID{2}, protocol.Principal{Type: "User", Name: "ann"}
	topic, group := trash.HiddenName(id), v.Trash()[0].Name
	v, _ = v.Apply(v.Offset()+1, 1, append(v.QueueOwnerRecords(group, &owner),
		record.Of(&record.Topic{Name: topic, Id: id[:]}),
		record.Of(&record.Config{
			ResourceType: int32(config.Topic), ResourceName: topic, Name: "retention.ms", Value: new("-1"),
		})))
	if got, _ := v.Live().QueueOwner(group); got != owner {
		t.Errorf("the queue belongs to %v", got)
	}
	if len(v.Live().Config(config.Topic, topic)) != 1 {
		t.Error("a topic from an earlier release has lost its configs")
	}
}
