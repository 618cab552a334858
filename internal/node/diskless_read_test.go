package node

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"ottla/internal/queue/sqs/api"
	"ottla/protocol/config"
)

func TestConcurrentSQSSendsShareAnObjectAndAreDeduplicated(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		n := c.start(0, "file:///store")
		if refusal := c.createWith(config.DisklessEnable, "true"); refusal != "" {
			c.Fatal(refusal)
		}
		time.Sleep(5 * time.Second)
		var sends sync.WaitGroup
		sent := make([]api.Sent, 20)
		for i := range sent {
			sends.Go(func() { sent[i] = sendFIFO(n, "t", fmt.Sprint(i/2))[0] })
		}
		sends.Wait()
		if objects, err := c.fs.ReadDir("/store/shared"); len(objects) == 0 || len(objects) > 2 {
			c.Errorf("%d objects, %v: %+v", len(objects), err, sent)
		}
		c.stop(n)
		got := sendFIFO(c.start(0, "file:///store"), "t", "0", "new")
		if got[0] != (api.Sent{Offset: sent[0].Offset, OriginalID: sentID}) || got[1] != (api.Sent{Offset: 10}) {
			c.Errorf("after a restart: %+v", got)
		}
	})
}
