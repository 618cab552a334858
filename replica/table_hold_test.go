package replica

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/meta/iceberg/state"
	"ottla/log"
	"ottla/protocol"
	"ottla/protocol/config"
)

func tableMode(mode string) *record.Record {
	return setConfig(config.Topic, "t", config.IcebergMode, mode)
}

func (f *fleet) tableAt(offset protocol.Offset, epoch protocol.LeaderEpoch) {
	f.apply(image.TableRecord(&state.Table{
		ID: topicID("t"), Topic: "t", Directory: "t", Version: int64(f.image.Offset()),
		Main: state.Object{Key: "t/metadata", Size: 1}, Positions: []state.Position{{Offset: offset, Epoch: epoch}},
	}))
}

// expiredFleet has a table, and ten expired records in segments of three.
func expiredFleet(t *testing.T) *fleet {
	f := onThree(t)
	f.apply(tableMode(config.TableKeyValue))
	time.Sleep(8 * 24 * time.Hour)
	return f
}

// expectRetained applies retention on every broker.
func (f *fleet) expectRetained(when string, start protocol.Offset, waits bool) {
	f.t.Helper()
	for id, b := range f.brokers {
		b.store.Retain()
		if got := f.part(id).log.LogStartOffset(); got != start {
			f.t.Errorf("%s: the log of broker %d starts at %d, want %d", when, id, got, start)
		}
	}
	if got := f.tableLeader(1).HoldsRetention(); got != waits {
		f.t.Errorf("%s: retention waits: %t", when, got)
	}
}

func TestRetentionWaitsForTheTableOnEveryReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := onThree(t)
		f.apply(tableMode(config.TableKeyValue))
		f.expectRetained("nothing has expired", 0, false)
		f.apply(setConfig(config.Topic, "t", "retention.bytes", "0"))
		f.expectRetained("no commit yet", 0, true)
		f.tableAt(5, 0)
		f.must(f.brokers[2].store.Close())
		f.restart(2, f.brokers[2].disk)
		f.catchUp(1, 2) // brings the high watermark
		f.expectRetained("inside a segment", 3, true)

		dropped := *f.image.Table(topicID("t"))
		dropped.Dropped, dropped.Positions = true, []state.Position{{Offset: 10}}
		f.apply(image.TableRecord(&dropped))
		f.expectRetained("a dropped table", 3, true)
		f.apply(tableMode(config.TableDisabled))
		f.expectRetained("disabled", 10, false)
	})
}

func TestRetentionKeepsWhatReplacedTheTablesLostRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := expiredFleet(t)
		f.tableAt(50, 0)
		f.change(1, 1, 2, 3)
		f.produce(1, 5)
		f.catchUp(1, 2, 3)
		time.Sleep(8 * 24 * time.Hour)
		f.expectRetained("the position is beyond its epoch", 10, true)
		f.tableAt(15, 1)
		f.expectRetained("caught up", 15, false)
	})
}

func TestOnlyAForcedDeleteRecordsFreesWhatTheTableHolds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := expiredFleet(t)
		size := f.part(1).log.Size()
		if _, err := f.part(1).DeleteRecords(7); protocol.ErrorCode(err) != kerr.PolicyViolation.Code {
			t.Fatalf("got %v, want a refusal", err)
		}
		_, err := f.part(1).DeleteRecordsWith(7, protocol.DeleteOverrides{SkipTable: true})
		f.must(err)
		f.produce(1, 1) // carries the log start offset to the followers
		f.catchUp(1, 2, 3)
		if f.expectRetained("trimmed", 7, true); f.part(1).log.Size() != size/2 {
			t.Errorf("%d of %d bytes are left", f.part(1).log.Size(), size)
		}
	})
}

func TestCompactionWaitsForTheTableOnEveryReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := compactedFleet(t)
		f.apply(tableMode(config.TableSchema))
		f.overwriteKey()
		if f.compactsFirstRecord(1) || f.compactsFirstRecord(2) {
			t.Error("a record was compacted before the first commit")
		}
		f.tableAt(2, 0)
		if !f.compactsFirstRecord(1) || !f.compactsFirstRecord(2) {
			t.Error("compaction has not resumed")
		}
		f.expectScan(0, 4, "1 2 3", nil)
	})
}

func TestAMirrorFollowsItsSourcesLogStartUpToTheTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, m := mirroredFleet(t, config.IcebergMode, config.TableKeyValue)
		f.must(m.Append(sourceBatch(0, "a=1", "b=2"), log.Arrival{}, false))
		f.must(m.FollowLogStart(100))
		f.commitAll()
		f.expectRetained("no commit yet", 0, true)
		f.expectScan(0, 100, "0 2", nil)
		f.tableAt(2, m.Offsets().Epoch)
		f.commitAll()
		f.expectRetained("committed", 2, true)
		f.apply(tableMode(config.TableDisabled))
		f.commitAll()
		f.expectRetained("disabled", 100, false)
	})
}

func TestAClosingTableWaitsForAnAppendThatBeganEarlier(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := expiredFleet(t)
		f.tableAt(10, 0)
		if f.part(1).beginAppend() != nil {
			t.Fatal("the topic is closing already")
		}
		_, err := f.tableLeader(1).Offsets()
		f.must(err)

		f.apply(f.image.TableClosingRecords("t", &state.Closing{Since: f.image.Offset()})...)
		if _, err := f.tableLeader(1).Offsets(); protocol.ErrorCode(err) != kerr.OffsetNotAvailable.Code {
			t.Errorf("the log end during an append: %v", err)
		}
		if f.part(1).beginAppend() == nil {
			t.Error("a later append does not see that the topic is closing")
		}
		f.part(1).endAppend()
		_, err = f.tableLeader(1).Offsets()
		f.must(err)
	})
}
