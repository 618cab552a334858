package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

func TestARetryIsNotRefusedByASchemaCheckWhileItsFirstAttemptIsUploaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newDisklessRig(t, 1, "ottla.diskless.linger.ms", "5000")
		r.createDiskless("t", 1)
		first, second := r.dialProducer(), r.dialZone(0)
		first.idempotent, second.idempotent = true, true
		first.send("t", -1)
		first.expect(nil)
		first.send("t", -1) // it lingers
		synctest.Wait()
		check := []kadm.AlterConfig{{Name: "confluent.value.schema.validation", Value: new("true")}}
		resp, err := r.all.admin(t).AlterTopicConfigs(t.Context(), check, "t")
		r.check(err)
		r.check(resp[0].Err)

		for _, diskless := range []bool{false, true} {
			r.setDiskless("t", diskless)
			second.sent = 1
			second.send("t", -1)
			second.expect(kerr.NotEnoughReplicas)
		}
		first.expect(nil)
		second.sent = 1
		second.send("t", -1)
		if got := second.expect(nil).BaseOffset; got != 1 {
			t.Errorf("the retry has offset %d, want that of its first attempt", got)
		}
		second.send("t", -1)
		second.expect(kerr.InvalidRecord)
	})
}

// lingerUntilRefused leaves the batch of sequence 1 in a node's next upload, and makes a schema check refuse its retry.
func (r *zoneRig) lingerUntilRefused(node int) *produceConn {
	c := r.dialZone(node)
	c.sendSequence(0).expect(nil)
	c.sendSequence(1)
	synctest.Wait()
	r.setTopicConfig("confluent.value.schema.validation", "true")
	time.Sleep(time.Second)
	return c
}

func (c *produceConn) sendSequence(n int) *produceConn {
	c.idempotent, c.sent = true, n
	c.send("t", -1)
	return c
}

func TestAZoneReplicaAsksTheLeaderBeforeASchemaCheckRefusesABatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newZoneRig(t, 1, "ottla.diskless.linger.ms", "5000")
		first, second := r.lingerUntilRefused(r.leader), r.dialZone(r.follower)
		second.sendSequence(1).expect(kerr.NotEnoughReplicas)
		first.expect(nil)
		second.sendSequence(1).expect(nil)
		if refused := second.sendSequence(2).expect(kerr.InvalidRecord).ErrorRecords; len(refused) != 1 {
			t.Errorf("refused records: %v", refused)
		}
		r.all.expectEndOffset(t, "t", 2)
	})
}

func TestNoRuleRefusesARetryWhileItsFirstAttemptIsUploaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newZoneRig(t, 1, "ottla.diskless.linger.ms", "5000")
		first, second := r.dialZone(r.leader), r.dialZone(r.follower)
		first.sendSequence(0).expect(nil)
		first.sendSequence(1)
		synctest.Wait()
		r.setTopicConfig("cleanup.policy", "compact") // the records have no keys
		time.Sleep(time.Second)
		second.sendSequence(1).expect(kerr.NotEnoughReplicas)
		first.expect(nil)
		second.sendSequence(1).expect(nil)
		second.sendSequence(2).expect(kerr.InvalidRecord)
		r.all.expectEndOffset(t, "t", 2)
	})
}

func TestABatchIsNotAppendedAfterAnotherBrokerHasRefusedItsRetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newZoneRig(t, 1, "ottla.diskless.linger.ms", "5000")
		first := r.lingerUntilRefused(r.follower)
		r.setDiskless("t", false) // sends the client to the leader
		time.Sleep(time.Second)
		r.dialZone(r.leader).sendSequence(1).expect(kerr.InvalidRecord)
		first.expect(kerr.NotLeaderForPartition)
		r.all.expectEndOffset(t, "t", 1)
	})
}

func TestAnUnknownProducerMayRetryOnANewConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newDisklessRig(t, 1)
		r.createDiskless("t", 1)
		first := r.dialProducer()
		first.sendSequence(5).expect(kerr.NotEnoughReplicas)
		first.sendSequence(6).expect(kerr.NotEnoughReplicas)
		second := r.dialZone(0).sendSequence(5).sendSequence(6)
		second.expect(nil)
		second.expect(nil)
		r.all.expectEndOffset(t, "t", 2)
	})
}

func TestAStoredBatchGetsItsFirstAnswerWhicheverRuleRefusesItsRetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newZoneRig(t, 1)
		c := r.dialZone(r.follower)
		c.sendSequence(0).expect(nil)
		r.setTopicConfig("confluent.value.schema.validation", "true")
		r.setTopicConfig("cleanup.policy", "compact") // the records have no keys
		time.Sleep(time.Second)
		c.sendSequence(0).expect(nil)
		c.sendSequence(1).expect(kerr.InvalidRecord)
		r.all.expectEndOffset(t, "t", 1)
	})
}

func TestABatchFromAnEarlierEpochDoesNotFailThoseOfOtherProducers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newZoneRig(t, 1, "ottla.diskless.linger.ms", "5000")
		r.setTopicConfig("confluent.key.schema.validation", "true") // null keys pass
		time.Sleep(time.Second)
		idempotent, plain := r.dialZone(r.leader), r.dialZone(r.leader)
		idempotent.sendSequence(0).expect(nil)
		idempotent.sendSequence(1)
		time.Sleep(time.Second)
		plain.send("t", -1)
		time.Sleep(time.Second)
		r.setDiskless("t", false)
		idempotent.expect(kerr.NotLeaderForPartition)
		plain.expect(nil)
	})
}
