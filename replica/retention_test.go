package replica

import (
	"testing"
	"testing/synctest"

	"ottla/protocol/config"
)

func TestRetentionStaysBelowTheHighWatermark(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := onThree(t) // has ten committed records, in segments of three
		f.apply(setConfig(config.Topic, "t", "retention.bytes", "0"))
		f.produce(1, 5)
		f.catchUp(1, 2)
		for id, b := range f.brokers {
			b.store.Retain()
			if o := f.part(id).Offsets(); o.LogStart < 9 || o.HighWatermark != 10 {
				t.Errorf("while a follower lacks records, broker %d has %+v", id, o)
			}
		}
		f.catchUp(1, 2, 3)
		for id, b := range f.brokers {
			b.store.Retain()
			if o := f.part(id).Offsets(); o.LogStart != 15 {
				t.Errorf("when all is committed, broker %d has %+v", id, o)
			}
		}
	})
}
