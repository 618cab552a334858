package node

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/internal/storage/object"
	"ottla/protocol/config"
)

func TestTieringStaysOnWhileAnyReplicaMayCompact(t *testing.T) {
	const policy = "log.cleanup.policy"
	for name, test := range map[string]struct {
		static  [2]string // of the controller's broker, and of the other
		dynamic string    // of the other
		down    bool      // the other has sent the controller no heartbeat
		refused int       // the broker that the refusal names; 0 if there is none
	}{
		"neither":                      {static: [2]string{"delete", "delete"}},
		"the controller's properties":  {static: [2]string{"compact", "delete"}, refused: 1},
		"another broker's properties":  {static: [2]string{"delete", "compact,delete"}, refused: 2},
		"a broker's dynamic config":    {static: [2]string{"delete", "delete"}, dynamic: "compact", refused: 2},
		"properties that it overrides": {static: [2]string{"delete", "compact"}, dynamic: "delete"},
		"a broker that is down":        {static: [2]string{"delete", "compact"}, down: true, refused: 2},
	} {
		t.Run(name, func(t *testing.T) {
			inStorageCluster(t, func(c storageTestCluster) {
				start := func(i int) *Node {
					c.properties = map[string]string{policy: test.static[i]}
					return c.start(i, liveStore)
				}
				controller, other := start(0), start(1)
				admin := newDamageTest(c).admin
				_, err := admin.CreateTopic(c.Context(), 1, 2, map[string]*string{
					"remote.storage.enable": new("true"), "remote.log.delete.on.disable": new("true"),
				}, "t")
				c.check(err)
				if test.dynamic != "" {
					change := []kadm.AlterConfig{{Name: policy, Value: &test.dynamic}}
					resp, err := admin.AlterBrokerConfigs(c.Context(), change, int32(other.id))
					c.check(err)
					c.check(resp[0].Err)
				}
				if test.down {
					c.stop(other)
					c.stop(controller)
					start(0)
				}
				time.Sleep(time.Minute)
				d := newDamageTest(c)
				if test.refused != 0 {
					off := []kadm.AlterConfig{{Name: "remote.storage.enable", Value: new("false")}}
					resp, err := d.admin.AlterTopicConfigs(c.Context(), off, "t")
					c.check(err)
					c.wantCause(resp[0].ErrMessage, fmt.Sprintf("%s of broker %d", policy, test.refused))
					d.set("cleanup.policy=delete")
				}
				if test.down { // all replicas must be in sync
					start(1)
					time.Sleep(time.Minute)
				}
				d.set("remote.storage.enable=false")
			})
		})
	}
}

func TestUnlistedObjectsStayWhileTheClusterKeepsThem(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		const store = "/live/"
		c.properties = map[string]string{"ottla.storage.delete.delay.ms": "0"}
		n := c.startTiered()
		listed := c.fileNames(store + "objects")
		partition, id, base, ok := object.ParseKey(strings.TrimPrefix(listed[0], store))
		if id.Sequence--; !ok || len(listed) != 1 {
			c.Fatalf("the store has %q", listed)
		}
		unlisted := path.Join(store, object.Key(partition, id, base))
		f, err := c.fs.Create(unlisted)
		c.check(err)
		c.check(f.Close())

		// A broker sweeps a minute after its start.
		keptAfter := func(change kadm.AlterConfig) bool {
			resp, err := newDamageTest(c).admin.AlterBrokerConfigs(c.Context(), []kadm.AlterConfig{change})
			c.check(err)
			c.check(resp[0].Err)
			c.stop(n)
			n = c.start(0, liveStore)
			time.Sleep(2 * time.Minute)
			return slices.Contains(c.fileNames(store+"objects"), unlisted)
		}
		if !keptAfter(kadm.AlterConfig{Name: config.KeepUnlisted, Value: new("true")}) {
			c.Fatal("the unlisted object was deleted")
		}
		c.wantCause(newDamageTest(c).health(), "ottla storage release")
		if keptAfter(kadm.AlterConfig{Name: config.KeepUnlisted, Op: kadm.DeleteConfig}) {
			c.Error("the unlisted object was kept")
		}
	})
}
