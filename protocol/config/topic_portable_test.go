package config

import "testing"

func TestATopicConfigIsReadOnlyIfAndOnlyIfKafkaLacksIt(t *testing.T) {
	inKafka := map[string]bool{"internal.segment.bytes": true}
	for _, line := range goldenLines(t, "kafka-4.4.0-configs.txt") {
		if line[0] == "topic" {
			inKafka[line[1]] = true
		}
	}
	for _, d := range All(Topic) {
		if marked := (Values{}).DescribedReadOnly(d); marked == inKafka[d.Name] {
			t.Errorf("%s: read-only %v, known to Kafka %v", d.Name, marked, inKafka[d.Name])
		}
	}
}
