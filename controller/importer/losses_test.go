package importer_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/log/batch"
	"ottla/log/checkpoint"
	"ottla/protocol"
	"ottla/protocol/config"
)

func TestAnOutOfSyncReplicaNeedsForce(t *testing.T) {
	k := newKafka(t)
	k.assign("a", []int32{1, 2}, []int32{1, 2})
	k.add(record(5, 0).int32(0).id(topicID("a")).bytes(2, 0, 5).list(2).bytes(1, 4).int32(2))
	k.segment("a", 0, batches(0, 100, farAhead))
	k.forced("a-0 is out of sync", "from offset 100", "[2]")
	k.serve(nil).wantOffsets("a", 0, 100)
}

func TestOtherInSyncReplicasAreMentioned(t *testing.T) {
	k := newKafka(t)
	k.assign("a", []int32{1, 2}, []int32{2, 1})
	k.segment("a", 0, nil)
	wantLine(t, k.imported().Warnings, "other in-sync replicas")
}

func TestAnAbsentPartitionNeedsForceAndIsEmpty(t *testing.T) {
	k := newKafka(t)
	k.assign("__consumer_offsets", []int32{2}, []int32{2})
	k.assign("elsewhere", []int32{2}, []int32{2})
	k.assign("forgotten", []int32{1}, []int32{1})
	k.assign("moving", []int32{1}, []int32{1})
	k.write("moving-0.0123abcd-future/00000000000000000000.log", batches(0, 1, farAhead))
	k.refused("__consumer_offsets-0", "node 1 has no replica")
	k.refused("forgotten-0", "name every directory of log.dirs")
	k.refused("moving-0", "finish the move")
	k.forced("elsewhere-0", "all its records are missing")
	k.serve(nil).wantOffsets("elsewhere", 0, 0)
}

func TestATieredTopicNeedsForce(t *testing.T) {
	k := newKafka(t)
	k.assign("a", []int32{1}, []int32{1})
	k.config(config.Topic, "a", "remote.storage.enable", "true")
	k.segment("a", 40, batches(40, 45, farAhead))
	k.checkpoint(checkpoint.LogStarts, "a", 10)
	k.refused("topic a uses tiered storage")
	k.forced("a-0", "offsets 10 to 39")
	n := k.serve(nil)
	n.wantOffsets("a", 40, 45)
	n.wantConfig("a", "remote.storage.enable", "false")
}

func TestOldMessageFormatsAreConverted(t *testing.T) {
	type segments = map[protocol.Offset][]byte
	for name, c := range map[string]struct {
		segments segments
		end      int64
	}{
		"a segment of v0": {segments{0: messages(0, 5, 0), 5: batches(5, 8, farAhead)}, 8},
		"nothing but v1":  {segments{0: messages(0, 5, 1)}, 5},
		"upgrade within a segment": {
			segments{0: slices.Concat(messages(0, 5, 1), batches(5, 7, farAhead)), 7: batches(7, 8, farAhead)}, 8},
		"v1 between batches": {segments{0: batches(0, 1, farAhead),
			1: slices.Concat(batches(1, 3, farAhead), messages(3, 5, 1), batches(5, 8, farAhead))}, 8},
	} {
		t.Run(name, func(t *testing.T) {
			k := newKafka(t)
			k.assign("a", []int32{1}, []int32{1})
			for base, content := range c.segments {
				k.segment("a", base, content)
			}
			k.checkpoint(checkpoint.RecoveryPoints, "a", protocol.Offset(c.end))
			k.checkpoint(checkpoint.HighWatermarks, "a", protocol.Offset(c.end))
			k.options.Link = true
			wantLine(t, k.imported().Warnings, "1 partitions", "converted")
			k.serve(nil).wantOffsets("a", 0, c.end)
		})
	}
}

func TestACorruptOldMessageNeedsForce(t *testing.T) {
	for _, crashed := range []bool{false, true} {
		k := newKafka(t)
		content := messages(0, 5, 1)
		content[len(content)-1]++
		k.topic("a", content)
		if crashed {
			must(t, os.Remove(filepath.Join(k.dir, checkpoint.CleanShutdownName)))
		}
		k.forced("a-0 is corrupt", "rest of that segment is missing", "offset 4", "CRC")
		k.serve(nil).wantOffsets("a", 0, 4)
	}
}

func TestMessagesWithoutATimestampKeepTheTimeOfTheirFile(t *testing.T) {
	k := newKafka(t)
	k.topic("a", messages(0, 5, 0))
	name, written := "a-0/00000000000000000000.log", time.Now().Add(-30*24*time.Hour).Truncate(time.Second)
	must(t, os.Chtimes(filepath.Join(k.dir, name), written, written))
	wantLine(t, k.imported().Warnings, "topic a would lose records")
	info, err := os.Stat(filepath.Join(k.options.Data, name))
	must(t, err)
	if !info.ModTime().Equal(written) {
		t.Errorf("the segment has the time %v, want %v", info.ModTime(), written)
	}
}

func TestDeletedMessagesOfAnOldFormatAreNoLoss(t *testing.T) {
	k := newKafka(t)
	k.topic("a", slices.Concat(messages(0, 5, 1), batches(5, 8, farAhead)))
	k.checkpoint(checkpoint.LogStarts, "a", 6)
	k.imported()
	k.serve(nil).wantOffsets("a", 6, 8)
}

func TestACorruptMagicIsNotTakenForAnOldFormat(t *testing.T) {
	k := newKafka(t)
	second := batches(1, 2, farAhead)
	second[16] = 1
	k.topic("a", slices.Concat(batches(0, 1, farAhead), second))
	if done := k.forced("a-0 is corrupt"); hasLine(done.Warnings, "converted") {
		t.Errorf("warnings: %q", done.Warnings)
	}
}

func TestALogThatEndsBeforeItsHighWatermarkNeedsForce(t *testing.T) {
	k := newKafka(t)
	k.topic("a", batches(0, 5, farAhead))
	k.checkpoint(checkpoint.HighWatermarks, "a", 9)
	k.checkpoint(checkpoint.RecoveryPoints, "a", 9)
	k.forced("a-0", "offsets 5 to 8")
	k.serve(nil).wantOffsets("a", 0, 5)
}

func TestACrashedNodeNeedsForceAndIsRecovered(t *testing.T) {
	k := newKafka(t)
	k.topic("a", slices.Concat(batches(0, 5, farAhead), batches(5, 6, farAhead)[:30]))
	must(t, os.Remove(filepath.Join(k.dir, checkpoint.CleanShutdownName)))
	k.options.Link, k.options.Force = true, true
	k.refused("leave out --link")
	k.options.Link, k.options.Force = false, false
	if done := k.forced("was not shut down cleanly"); len(done.Missing) != 1 {
		t.Errorf("missing: %q", done.Missing)
	}
	k.serve(nil).wantOffsets("a", 0, 5)
}

func TestGroupsOfEveryTypeAreImportedWithoutAWarning(t *testing.T) {
	b := batch.NewBuilder()
	b.LeaderEpoch = 0
	for _, key := range []string{
		"\x00\x03\x00\x03new", "\x00\x0b\x00\x05queue", "\x00\x11\x00\x03app", "\x00\x0b\x00\x04gone",
	} {
		b.Add(farAhead, []byte(key), []byte{0})
	}
	b.Add(farAhead, []byte("\x00\x0b\x00\x04gone"), nil)
	k := newKafka(t)
	k.topic("__consumer_offsets", b.Build(nil))
	warnings := k.imported().Warnings
	if hasLine(warnings, "gone") || hasLine(warnings, ": new") || hasLine(warnings, ": app") ||
		hasLine(warnings, ": queue") {
		t.Errorf("a group is named: %q", warnings)
	}
}

func TestACommittedOffsetBeyondTheImportedLogIsNamed(t *testing.T) {
	b := batch.NewBuilder()
	b.LeaderEpoch = 0
	for _, c := range []struct {
		group  string
		offset int64
	}{{"ahead", 9}, {"rewound", 9}, {"rewound", 5}} {
		key := kmsg.OffsetCommitKey{Version: 1, Group: c.group, Topic: "a"}
		value := kmsg.OffsetCommitValue{Version: 3, Offset: c.offset}
		b.Add(farAhead, key.AppendTo(nil), value.AppendTo(nil))
	}
	k := newKafka(t)
	k.topic("__consumer_offsets", b.Build(nil))
	k.topic("a", batches(0, 5, farAhead))
	warnings := k.imported().Warnings
	wantLine(t, warnings, "group ahead", "offset 9 of a-0", "ends at 5")
	if hasLine(warnings, "rewound") {
		t.Errorf("a group at the end of the log is named: %q", warnings)
	}
}

func TestAPointerIsNeverImported(t *testing.T) {
	pointer := batch.AppendPointer(nil, batch.Header{Magic: 2, Length: 188, Count: 1}, batch.SharedObject{}, 200, 0)
	for _, suffix := range []string{".log", ".log.swap"} {
		k := newKafka(t)
		k.topic("a", batches(0, 1, farAhead))
		k.write("a-0/00000000000000000000"+suffix, pointer)
		k.options.Force = true
		k.refused("reserved for the pointers")
	}
}
