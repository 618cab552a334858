package cluster

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"ottla/internal/meta/mirror/api"
)

// The first producer of each cluster has the id 0, so the leader would take this one's batch for a duplicate.
func TestProducersFromBeforeTheMirrorMustRestartToWriteToItsTopics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newMirrorRig(t, 1, 1)
		r.source.createTopic("t", 1)
		r.source.fill(r.source.all, "t", 0, 1)
		r.target.createTopic("own", 1)
		// A client of this version adds the partition to its transaction before it produces.
		options := []kgo.Opt{kgo.TransactionalID("x"), kgo.DefaultProduceTopic("t"), kgo.MaxVersions(kversion.V3_5_0())}
		idempotent, transactional := r.target.all.client(t), r.target.all.client(t, options...)
		produce := func(cl *kgo.Client, topic string) error {
			return cl.ProduceSync(t.Context(), &kgo.Record{Topic: topic}).FirstErr()
		}
		if err := errors.Join(produce(idempotent, "own"), transactional.BeginTransaction()); err != nil {
			t.Fatal(err)
		}
		r.create()
		r.must(api.Request{Op: api.Promote})
		r.must(api.Request{Op: api.Delete})
		r.target.restart(0)
		for _, cl := range []*kgo.Client{idempotent, transactional} {
			if own, copied := produce(cl, "own"), produce(cl, "t"); own != nil || !errors.Is(copied, kerr.InvalidRecord) {
				t.Errorf("an ordinary topic answers %v, and the copied one %v", own, copied)
			}
		}
		produceIn(t, r.target.all.client(t, options...), 1, true, "restarted")
		// The coordinator answers a commit before it has written the marker.
		time.Sleep(time.Second)
		r.target.all.expectEndOffset(t, "t", 3) // two records, and only the new instance's marker
	})
}

func TestABrokerOnlyNodeChangesMirrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source, target := newCluster(t, 1), newCluster(t, 2)
		source.network, source.subnet = target.network, 1
		target.start(0, target.as("controller", 0))
		target.start(1, target.as("broker", 1, target.address(0)))
		r := &mirrorRig{t: t, source: &mirrorSide{cluster: source}}
		r.target = &mirrorSide{cluster: target, all: target.nodes[1]}
		r.source.bootstrap()
		r.source.createTopic("t", 1)
		source.fill(r.source.all, "t", 0, 3)
		r.create()
		r.must(api.Request{Op: api.Promote})
		target.fill(r.target.all, "t", 3, 5)
		target.expect(r.target.all, "t", 5)
	})
}

func TestAMirrorGoesOnAfterAQuorumRecoveryAndCopiesADeletedTopicAnew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newMirrorRig(t, 1, 3)
		r.source.createTopic("t", 1)
		r.source.fill(r.source.all, "t", 0, 3)
		r.create()
		r.target.cutPower(0, 1, 2)
		r.target.recoverNode(0)
		r.target.start(0, r.target.config(0))
		r.target.all = r.target.nodes[0]
		r.source.fill(r.source.all, "t", 3, 5)
		r.awaitCaughtUp()
		r.target.expect(r.target.all, "t", 5)

		if _, err := r.target.all.admin(t).DeleteTopic(t.Context(), "t"); err != nil {
			t.Fatal(err)
		}
		r.awaitCaughtUp()
		r.target.expect(r.target.all, "t", 5)
	})
}
