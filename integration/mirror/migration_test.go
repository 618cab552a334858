//go:build mirror

package mirror

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/internal/meta/mirror/api"
)

func clientsMoveOneByOne(t *testing.T, s *source) {
	const topic = "migration-events"
	s.createTopic(topic, 3, 3)
	java, python := s.java("testdata/Moving.java"), librdkafka(t)
	producers := []application{
		java.producer(s.endpoint, topic, 0), python.producer(s.endpoint, topic, 1), franzProducer(s.endpoint, topic, 2),
	}
	var groups []application
	for _, protocol := range []string{"classic", "consumer"} {
		groups = append(groups, java.consumer(s.endpoint, topic, "migration-java-"+protocol, protocol),
			python.consumer(s.endpoint, topic, "migration-librdkafka-"+protocol, protocol))
	}
	late := python.consumer(s.endpoint, topic, "migration-late", "consumer")
	awaitProgress(producers...)
	awaitProgress(append(groups, late)...)

	c := s.mirrored(3)
	tooEarly := java.producer(c.endpoint, topic, 3)
	await(t, func() error { return unless(isClosed(tooEarly.done), "a producer of a mirrored topic still runs") })
	need(t, unless(strings.Contains(fmt.Sprint(tooEarly.err), "mirror forward "+mirrorName),
		"the refusal of a produce does not name the next step: %v", tooEarly.err))

	s.allowOnTopics(kadm.OpWrite)
	c.mirror("forward")
	producers[0].moveTo(c.endpoint)
	producers[1].moveTo(c.endpoint)
	c.refused(topic+`\D*[012]`, "promote")
	producers[2].moveTo(c.endpoint)
	for _, g := range groups {
		g.moveTo(c.endpoint)
	}
	t.Log(c.mirror("promote"))
	awaitProgress(producers...)
	late.moveTo(c.endpoint)
	c.expectPromotedCopy(s.endpoint, topic)
	s.write(topic, 1) // a forgotten producer
	t.Log(c.awaitTopic(topic, func(status api.Topic) bool { return len(status.Problems) > 0 }).Problems)
	c.refused("which the promotion did not copy", "delete")
	c.mirror("delete", "--force")
	awaitProgress(producers...)

	acknowledged := stopAll(producers...)
	logs := c.read(topic)
	need(t, checkProduced(acknowledged, asLines(logs)))
	for _, g := range append(groups, late) {
		g.expectConsumed(logs)
	}
}
