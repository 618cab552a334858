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

func TestApplyGrowsATopicByTheCleanupPolicyOfTheFile(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	b.prints(t, "topic create a --partitions 1")
	b.ottla(t, "k:v\n", "produce", "a", "-K", ":")
	growWith := func(policy string) string {
		return applying(t, "topics: [{name: a, partitions: 2, configs: {cleanup.policy: "+policy+"}}]") + " --allow-data-loss"
	}
	b.failsWith(t, growWith("compact"), "is compacted and has records")
	b.prints(t, growWith("delete"), "partitions=2 (was 1)", "made 2 changes")
}
