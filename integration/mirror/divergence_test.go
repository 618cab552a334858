//go:build mirror

package mirror

import (
	"testing"

	"ottla/internal/meta/mirror/api"
)

func aRecreatedTopicStops(t *testing.T, s *source) {
	const topic = "recreation-events"
	s.createTopic(topic, 1, 3)
	s.write(topic, 20)
	s.expectStop(topic, "deleted|created", func() {
		_, err := s.admin.DeleteTopic(patient(t), topic)
		need(t, err)
		s.createTopic(topic, 1, 3)
	})
}

// An unclean election makes a replica the leader that lacks the last ten records.
func aTruncatedPartitionStops(t *testing.T, s *source) {
	const topic = "truncation-events"
	s.createTopic(topic, 1, 2, "min.insync.replicas=1", "unclean.leader.election.enable=true")
	s.write(topic, 10)
	replicas := s.describe(topic, 0).Partitions[0].Replicas
	leader, follower := s.nodes[replicas[0]-1], s.nodes[replicas[1]-1]
	follower.Kill()
	s.write(topic, 10)
	s.expectStop(topic, "truncat", func() {
		leader.Kill()
		need(t, follower.Restart(patient(t)))
		await(t, func() error { return unless(s.ends(topic)[0] == 10, "Kafka has not lost the records") })
	})
}

// expectStop mirrors a topic of 20 records twice, and then has the source lose records. One cluster runs
// meanwhile. The other returns only when the source's log is longer than before.
func (s *source) expectStop(topic, reason string, loseRecords func()) {
	s.t.Helper()
	running, absent := s.mirrored(1), s.mirrored(1)
	want := s.read(topic)
	absent.KillAll()
	loseRecords()
	writer := newEndpoint(s.t, s.addresses)
	for range 3 {
		writer.write(topic, 10)
	}
	absent.revive()
	for _, c := range []*cluster{running, absent} {
		c.awaitTopic(topic, func(status api.Topic) bool { return status.Stopped == 1 })
		c.refused(reason, "promote")
		expectSame(s.t, topic, want, c.read(topic))
	}
}
