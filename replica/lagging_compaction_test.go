package replica

import (
	"testing"
	"testing/synctest"
	"time"

	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/config"
)

func TestCompactionKeepsTombstonesAndMarkersForAReplicaOutsideTheISR(t *testing.T) {
	tombstone, marker := batch.NewBuilder(), batch.NewBuilder()
	tombstone.Add(10, []byte("deleted"), nil)
	marker.ProducerID, marker.ProducerEpoch, marker.Transactional, marker.Control = 7, 0, true, true
	marker.AddMarker(10, batch.Marker{Type: batch.MarkerAbort})
	for name, first := range map[string]*batch.Builder{"tombstone": tombstone, "marker": marker} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := compactedFleet(t) // broker 3 is outside the ISR
				f.apply(setConfig(config.Topic, "t", "delete.retention.ms", "1"),
					setConfig(config.Topic, "t", "min.cleanable.dirty.ratio", "0"))
				f.must(f.part(1).Append(first.Build(nil), 1, log.AppendOptions{Origin: log.Internal}, &log.AppendInfo{}))
				expectKept := func(want bool) {
					t.Helper()
					for _, id := range []protocol.BrokerID{1, 2} {
						f.compactsFirstRecord(id)
						h := header(rawAt(t, f.part(id).log, 0))
						if kept := h.BaseOffset == 0 && h.Count > 0; kept != want {
							t.Fatalf("broker %d has kept it: %t, want %t", id, kept, want)
						}
					}
				}
				for range 3 {
					f.overwriteKey()
					expectKept(true)
					time.Sleep(time.Second)
				}

				f.overwriteKey()
				f.catchUp(1, 3)
				f.insync(1, 2, 3)
				expectKept(false)
			})
		})
	}
}
