//go:build mirror

package mirror

import (
	"cmp"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

// No command prompts the mirror to look for the changes.
func changesAreFollowed(t *testing.T, s *source) {
	const topic, later = "changes-events", "changes-later"
	reader := func(user string) *kadm.ACLBuilder {
		return kadm.NewACLs().Allow("User:" + user).AllowHosts("*").Topics(topic).
			ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead)
	}
	s.createTopic(topic, 1, 3, "retention.ms=123456789", "message.timestamp.type=LogAppendTime")
	s.write(topic, 10)
	s.grant(reader("alice"))
	c := s.mirrored(3)
	c.awaitConfig(topic, "retention.ms", "123456789")
	c.awaitConfig(topic, "message.timestamp.type", "LogAppendTime")
	c.awaitACLs(reader("alice"), 1)

	s.alterConfigs(topic, kadm.AlterConfig{Name: "retention.ms", Value: new("987654321")},
		kadm.AlterConfig{Name: "message.timestamp.type", Op: kadm.DeleteConfig})
	_, err := s.admin.DeleteACLs(patient(t), reader("alice"))
	need(t, err)
	grown, err := s.admin.UpdatePartitions(patient(t), 2, topic)
	need(t, err, grown.Error())
	s.createTopic(later, 1, 3)
	s.grant(reader("bob"))
	s.write(later, 10)
	producer := franzProducer(s.endpoint, topic, 0)
	producer.awaitProgress()
	producer.stop()

	c.awaitConfig(topic, "retention.ms", "987654321")
	c.awaitConfig(topic, "message.timestamp.type", "CreateTime")
	c.awaitACLs(reader("alice"), 0)
	c.awaitACLs(reader("bob"), 1)
	for _, name := range []string{topic, later} {
		await(t, func() error { return unless(slices.Equal(c.ends(name), s.ends(name)), "%s is behind", name) })
		expectSame(t, name, s.read(name), c.read(name))
	}
}

func (e endpoint) awaitConfig(topic, key, value string) {
	e.t.Helper()
	await(e.t, func() error {
		described, err := e.admin.DescribeTopicConfigs(patient(e.t), topic)
		need(e.t, err)
		wanted := func(c kadm.Config) bool { return c.Key == key && c.MaybeValue() == value }
		return unless(slices.ContainsFunc(described[0].Configs, wanted), "%s lacks %s=%s", topic, key, value)
	})
}

func (e endpoint) awaitACLs(filter *kadm.ACLBuilder, count int) {
	e.t.Helper()
	await(e.t, func() error {
		found, err := e.admin.DescribeACLs(patient(e.t), filter)
		need(e.t, err)
		return cmp.Or(found[0].Err, unless(len(found[0].Described) == count, "want %d ACLs: %+v", count, found[0]))
	})
}
