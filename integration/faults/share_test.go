//go:build faults

package faults

import (
	"context"
	"slices"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	sharestate "ottla/group/share/state"
)

// shareSettings allow short locks, and keep the internal topics small.
var shareSettings = []string{
	"group.share.min.record.lock.duration.ms=1000", "share.coordinator.state.topic.num.partitions=3",
	"offsets.topic.num.partitions=3",
}

func shareCases() []fault {
	onThree := func(f func(c *cluster)) func(r *rig) { return repeat(3, f, shareSettings...) }
	return []fault{
		{id: "G10", name: "share groups: leaders are killed while records are acquired", runs: 1,
			run: onThree(shareLeadersKilled)},
		{id: "G11", name: "share groups: consumers are killed, or paused until their locks expire", runs: 1,
			run: onThree(shareConsumersFail)},
		{id: "G12", name: "share groups: the share coordinator cannot be reached", needs: []need{hosts}, runs: 1,
			run: onThree(shareCoordinatorCutOff)},
		{id: "G13", name: "share groups: poison records become dead letters, and the others flow", runs: 1,
			run: onThree(poisonRecords)},
		{id: "share-power", name: "share groups: all nodes lose power after confirmed acknowledgements",
			needs: []need{loops}, runs: 1, run: sharePowerCuts},
		{id: "share-sqs", name: "the SQS API: leaders and the receiving node are killed", runs: 1,
			run: onLoopback(sqsNodesKilled)},
		{id: "share-push", name: "push: leaders are killed during requests", runs: 1,
			run: onLoopback(pushLeadersKilled)},
	}
}

// shareCoordinator returns the node that stores the state of a group's partition 0.
func (l *queueTopic) shareCoordinator(group string) *node {
	l.Helper()
	return l.coordinator(ofShareState, sharestate.Key{Group: group, TopicID: l.topicID}.String())
}

// leaderOfJobs returns the leader of partition 0.
func (l *queueTopic) leaderOfJobs() *node {
	l.Helper()
	conn, err := dialRaw(l.running()[0].kafka)
	l.must(err, "dial")
	defer conn.close()
	metadata, err := conn.metadata(l.topic)
	l.must(err, "leaders")
	return l.numbered(metadata.Topics[0].Partitions[0].Leader)
}

// awaitFullISRs waits until the loss of another node leaves every partition available.
func (l *shareLoad) awaitFullISRs() {
	l.Helper()
	l.awaitFullISRsOf(l.topic, sharestate.Topic, "dlq."+kafkaGroup, "dlq."+orderedGroup)
}

func (l *queueTopic) awaitFullISRsOf(topics ...string) {
	l.Helper()
	l.heal()
	conn, err := dialRaw(l.nodes[0].kafka)
	l.must(err, "dial")
	defer conn.close()
	l.must(poll("full ISRs", func() bool {
		metadata, err := conn.metadata(topics...)
		l.must(err, "metadata")
		full := true
		for _, t := range metadata.Topics {
			for _, p := range t.Partitions {
				full = full && len(p.ISR) == len(l.nodes)
			}
		}
		return full
	}), "after healing")
}

func shareLeadersKilled(c *cluster) {
	l := c.shareLoad(3)
	l.brokersFailed = true
	coordinator := func() *node { return l.shareCoordinator(orderedGroup) }
	for i, victim := range []func() *node{l.leaderOfJobs, coordinator, l.leaderOfJobs} {
		elapse(c.between(0, 300*time.Millisecond))
		began := time.Now()
		c.kill(victim())
		if i == 2 {
			l.replaceConsumer(0)
		}
		l.awaitProgress("after the kill")
		c.measured("acks_back_ms", time.Since(began))
		l.awaitFullISRs()
	}
	l.judge()
}

// shareConsumersFail pauses consumers for about as long as a lock lasts, so that acknowledgements
// race with the expiry.
func shareConsumersFail(c *cluster) {
	l := c.shareLoad(3)
	for range 4 {
		paused := l.consumers[0].process
		c.did("pause consumer 0")
		c.must(paused.Signal(syscall.SIGSTOP), "pause")
		resume := time.After(c.between(shareLock-30*time.Millisecond, shareLock+30*time.Millisecond))
		elapse(c.between(0, shareLock/2))
		l.replaceConsumer(1 + c.rnd.IntN(2))
		<-resume
		c.must(paused.Signal(syscall.SIGCONT), "resume")
		l.awaitProgress("after the pause")
	}
	l.judge()
}

// shareCoordinatorCutOff isolates a share coordinator from the other nodes, but not from clients. A
// group that joins meanwhile must not stay in its initialization.
func shareCoordinatorCutOff(c *cluster) {
	const late = "late"
	l := c.shareLoad(3)
	l.brokersFailed = true
	l.configureGroup(late, "share.auto.offset.reset", "earliest")
	n := l.shareCoordinator(late)
	began := time.Now()
	c.isolate(n, c.except(n)...)
	cl := c.except(n)[0].client(kgo.ShareGroup(late), kgo.ConsumeTopics(l.topic))
	defer cl.Close()
	c.must(poll("the node is fenced", func() bool {
		return !slices.Contains(c.except(n)[0].inService(), n.number)
	}), "after the cut")
	elapse(c.between(0, time.Second))
	l.awaitFullISRs()
	ctx, cancel := context.WithTimeout(c.Context(), patience)
	defer cancel()
	for reached := map[int32]bool{}; len(reached) < sharePartitions; {
		cl.PollFetches(ctx).EachRecord(func(r *kgo.Record) { reached[r.Partition] = true })
		c.must(ctx.Err(), "the late group has records only of partitions %v", reached)
	}
	c.measured("late_group_ms", time.Since(began))
	l.judge()
}

// poisonRecords has no fault but the records themselves, so the checker allows no unseen delivery
// and no second dead letter.
func poisonRecords(c *cluster) {
	l := c.shareLoad(3)
	elapse(time.Second)
	l.judge()
	if c.outcome.Figures["dead_letters"] == 0 {
		c.Errorf("no record became a dead letter")
	}
}

func sharePowerCuts(r *rig) {
	for range r.runs {
		c := r.clusterOnVolumes(3, "", shareSettings...)
		l := c.shareLoad(3)
		l.brokersFailed = true
		for range 2 {
			elapse(c.between(0, 500*time.Millisecond))
			c.cutPower(c.nodes...)
			l.awaitFullISRs()
			l.awaitProgress("after the power cut")
		}
		l.judge()
		c.end()
	}
}
