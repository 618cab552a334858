//go:build mirror

package mirror

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/mirroradmin"
	"ottla/internal/meta/mirror/api"
)

func refusalsNameTheCause(t *testing.T, s *source) {
	const topic, taken = "refusals-events", "refusals-taken"
	s.createTopic(topic, 1, 3)
	s.write(topic, 10)
	s.allowDescribing()
	c := startCluster(t, 1)
	c.createTopic(taken, 1, 1)
	expectUnchanged := func() {
		t.Helper()
		topics, topicsErr := c.admin.ListTopics(patient(t))
		resp, err := mirroradmin.AskMirror(patient(t), c.client, api.Request{Op: api.Describe})
		need(t, topicsErr, err, unless(len(topics) == 1 && len(resp.Mirrors) == 0,
			"there are the topics %v and the mirrors %+v", topics.Names(), resp.Mirrors))
	}
	expectRefusal := func(pattern string, flags ...string) {
		t.Helper()
		c.refused(pattern, "create", append(flags, "--dry-run")...)
		c.refused(pattern, "create", flags...)
		expectUnchanged()
	}

	expectRefusal("password", s.flags("not-the-"+password)...)
	expectRefusal("TLS|SSL", "--from", s.nodes[0].Secured)
	expectRefusal("Read.*"+topic+"|"+topic+".*Read", s.flags(password)...)
	s.createTopic(taken, 1, 3)
	s.allowOnTopics(kadm.OpRead)
	expectRefusal(taken+".*exists", s.flags(password)...)

	flags := append(s.flags(password), "--exclude-topics", taken)
	plan := c.mirror("create", append(flags, "--dry-run")...)
	t.Log(plan)
	need(t, unless(strings.Contains(plan, topic), "the plan lacks %s", topic))
	expectUnchanged()

	c.mirror("create", flags...)
	c.awaitCaughtUp()
	c.refused("Write", "forward")
	err := c.client.ProduceSync(patient(t), &kgo.Record{Topic: topic}).FirstErr()
	need(t, unless(errors.As(err, new(*kerr.Error)), "a produce to a mirrored topic ends with %v", err))
	expectSame(t, topic, s.read(topic), c.read(topic))
}
