package replica

import (
	"testing"
	"testing/synctest"

	"ottla/controller/record"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/config"
)

// compactedFleet has a compacted topic that is not tiered, with one batch in each segment.
func compactedFleet(t *testing.T) *fleet {
	f := newFleet(t, 3)
	f.static = map[string]string{"log.segment.bytes": "100"}
	f.apply(append(topicOn("t", 1, []int32{1, 2, 3}, []int32{1, 2}, 1),
		setConfig(config.Topic, "t", "cleanup.policy", "compact"))...)
	return f
}

// overwriteKey has broker 1 commit four records of one key.
func (f *fleet) overwriteKey() {
	f.t.Helper()
	for range 4 {
		b := batch.NewBuilder()
		b.Add(10, []byte("key"), []byte("some value"))
		f.must(f.part(1).Append(b.Build(nil), 1, log.AppendOptions{Origin: log.Client}, &log.AppendInfo{}))
		f.must(f.part(1).log.Flush())
		f.catchUp(1, 2)
	}
}

// compactsFirstRecord runs a broker's cleaner, and reports whether the record at offset 0 is gone.
func (f *fleet) compactsFirstRecord(id protocol.BrokerID) bool {
	f.t.Helper()
	l := f.part(id).log
	f.must(l.Flush())
	if failed := f.brokers[id].store.CleanAll(); failed > 0 {
		f.t.Fatalf("broker %d could not clean %d logs", id, failed)
	}
	return header(rawAt(f.t, l, 0)).BaseOffset > 0
}

func TestFollowerWithOlderMetadataDoesNotCompactATieredTopic(t *testing.T) {
	resumes := map[string]func(*fleet){
		"the leader is no longer tiered": func(f *fleet) { f.overwriteKey() },
		"the follower leads":             func(f *fleet) { f.change(2, 2) },
	}
	for name, resume := range resumes {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := compactedFleet(t)
				on, delta := f.image.Apply(f.image.Offset()+1, 1, []*record.Record{tieredConfig("true")})
				f.brokers[1].Apply(on, delta)
				f.overwriteKey() // the leader has announced nothing yet
				if high := f.part(2).Offsets().HighWatermark; high != 4 {
					t.Fatalf("the follower's high watermark is %d, want 4", high)
				}
				if f.compactsFirstRecord(2) {
					t.Fatal("the follower has compacted records that were committed after tiering began")
				}

				f.image = on
				f.brokers[2].Apply(on, delta)
				f.brokers[3].Apply(on, delta)
				f.apply(tieredConfig("false"))
				resume(f)
				if !f.compactsFirstRecord(2) {
					t.Error("compaction has not resumed")
				}
			})
		})
	}
}
