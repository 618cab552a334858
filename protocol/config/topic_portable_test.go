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

func TestTheConfigsThatOttlaSwitchesOnItselfAreReadOnly(t *testing.T) {
	for _, name := range []string{"remote.storage.enable", "errors.deadletterqueue.group.enable"} {
		if v := (Values{Override: map[string]string{name: "true"}}); !v.DescribedReadOnly(Lookup(Topic, name)) {
			t.Errorf("MirrorMaker would copy %s=true", name)
		}
	}
}

func TestTheOtherConfigsOfTieringStayBehindWithIt(t *testing.T) {
	v := Values{
		Override:       map[string]string{"remote.log.copy.disable": "true", "remote.log.delete.on.disable": "true"},
		DynamicDefault: map[string]string{"log.remote.copy.lag.ms": "60000"},
	}
	for _, name := range []string{"remote.log.copy.disable", "remote.log.delete.on.disable", "remote.copy.lag.ms"} {
		if !v.DescribedReadOnly(Lookup(Topic, name)) {
			t.Errorf("MirrorMaker would copy %s", name)
		}
	}
}
