package storage

import (
	"context"
	"testing"
	"time"

	"ottla/controller/image"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/status"
	"ottla/log/vfs"
	"ottla/protocol"
)

func TestAProbeAdmitsOnlyIfItsBrokerWritesBeforeAndAfterIt(t *testing.T) {
	for name, c := range map[string]struct {
		earlier                 answer
		probeHere, writesOnward bool
		admits                  bool
	}{
		"a writer of this store":             {probeHere: true, writesOnward: true, admits: true},
		"its mount has just come here":       {probeHere: true},
		"its mount has left since its probe": {earlier: answer{probed: time.Now().Add(time.Hour)}, writesOnward: true},
	} {
		raw, err := bucket.Open(bucket.Config{URL: "file:///store", FS: vfs.NewMem()})
		if err != nil {
			t.Fatal(err)
		}
		s, writes := &Store{raw: raw}, true
		s.o.Ask = func(ctx context.Context, _ protocol.BrokerID, r status.Request) (status.Response, error) {
			if r.Op != status.WriteProbe {
				return status.Response{History: &status.History{Generation: 1, Writes: writes}}, nil
			}
			writes = c.writesOnward
			key := "elsewhere"
			if c.probeHere {
				key = probesPrefix + "2-" + r.Probe
			}
			return status.Response{}, bucket.PutBytes(ctx, raw, key, []byte(key))
		}
		got, err := s.askBroker(t.Context(), t.Context(), 1, &image.Broker{ID: 2}, c.earlier)
		if err != nil || got.writesHere() != c.admits {
			t.Errorf("%s: the answer is %+v, %v", name, got, err)
		}
	}
}
