package main

import "testing"

func TestCommandsGrowACompactedTopicOnlyWithTheConfig(t *testing.T) {
	t.Parallel()
	const allow = "ottla.compacted.growth.enable"
	b := startBroker(t)
	for _, name := range []string{"a", "b"} {
		b.prints(t, "topic create "+name+" --partitions 1 --config cleanup.policy=compact")
		b.ottla(t, "k:v\n", "produce", name, "-K", ":")
	}
	b.failsWith(t, "topic alter a --partitions 2", allow)
	b.prints(t, "topic alter a --partitions 2 --set "+allow+"=true")
	b.failsWith(t, applying(t, "topics: [{name: b, partitions: 2}]"), allow)
	b.prints(t, applying(t, "topics: [{name: b, partitions: 2, configs: {"+allow+": true}}]"), "made 2 changes")
}
