package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla"
	"ottla/protocol/config"
)

func TestTheFirstDisklessTopicMayBeCreatedAutomatically(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := prepareDisklessRig(t, 1, config.NewTopicsDiskless, "true", "auto.create.topics.enable", "true")
		configure := r.configure
		r.configure = func(c *ottla.Config) { configure(c); c.Storage = "" }
		r.startVoters()
		cl := r.all.client(t, kgo.AllowAutoTopicCreation(), kgo.RecordDeliveryTimeout(time.Minute))
		r.check(cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
		if objects, err := r.disk.ReadDir("/data0/ottla.objects/shared"); len(objects) != 1 {
			t.Errorf("the shared objects are %v (%v), want one", objects, err)
		}
	})
}
