package decide

import (
	"testing"

	"ottla/controller/record"
	"ottla/internal/base/marker"
	"ottla/internal/base/tableconfig"
	"ottla/internal/meta/iceberg/state"
	"ottla/protocol/config"
)

func TestATableKeepsItsRetentionUntilItIsRemoved(t *testing.T) {
	b := newTableBench(t)
	level := record.Of(&record.FeatureLevel{Name: record.Feature, Level: int32(record.LevelOfSafeDefaults)})
	b.img, _ = b.img.Apply(b.img.Offset()+1, b.img.Term(), []*record.Record{level})
	table := b.newTable("t")
	b.expect(b.set(config.Topic, "t", tableconfig.RetentionMs, "1000"), "")
	b.expect(b.setMode("t", config.TableDisabled), "")
	b.expect(b.set(config.Broker, "", marker.TrashMs, "0"), "")
	b.deleteTopic("t")
	if got := b.img.TableRetentionMs(table.ID); got != 1000 || b.img.TopicByID(table.ID) != nil {
		t.Fatalf("the retention is %d, or the topic is not deleted", got)
	}

	dropped := *b.img.Table(table.ID)
	dropped.Version, dropped.Dropped = table.Version+1, true
	b.expect(b.swap(state.Change{ID: table.ID, Directory: table.Directory, Version: table.Version, Next: &dropped}), "")
	b.expect(b.swap(state.Change{ID: table.ID, Directory: table.Directory, Version: dropped.Version}), "")
	if got := b.img.TableRetentionMs(table.ID); got != -1 {
		t.Errorf("the removed table has left the retention %d", got)
	}
}

func TestOnlyTheCurrentClosingLetsATopicGo(t *testing.T) {
	b := newTableBench(t)
	level := record.Of(&record.FeatureLevel{Name: record.Feature, Level: int32(record.LevelOfCustody)})
	b.img, _ = b.img.Apply(b.img.Offset()+1, b.img.Term(), []*record.Record{level})
	id := b.newTable("t").ID
	report := func(c state.Closing) { b.expect(b.swap(state.Change{ID: id, Closing: &c}), "") }
	expectKept := func() state.Closing {
		t.Helper()
		b.deleteTopic("t")
		if b.img.Topic("t") == nil || b.img.TableClosing(id) == nil {
			t.Fatal("the topic is deleted, or not closing")
		}
		return *b.img.TableClosing(id)
	}

	first := expectKept()
	report(first) // ends it
	second := expectKept()
	report(state.Closing{Since: first.Since, Drained: true})
	report(first)
	if got := expectKept(); got != second || second == first {
		t.Fatalf("late reports about %+v have changed %+v to %+v", first, second, got)
	}
	report(state.Closing{Since: second.Since, Drained: true})
	b.deleteTopic("t")
	b.expect(b.create("t"), "")
	if next := b.img.Topic("t").ID; next == id || b.img.TableClosing(next) != nil {
		t.Fatal("the topic is not deleted, or its successor is closing")
	}
}
