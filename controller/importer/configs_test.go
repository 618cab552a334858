package importer_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"ottla/protocol/config"
)

type settings = map[string]string

func TestTopicDefaultsFollowKafkasPrecedence(t *testing.T) {
	for name, c := range map[string]struct {
		file, cluster, broker, want settings
	}{
		"hours":   {file: settings{"log.retention.hours": "720 "}, want: settings{"log.retention.ms": "2592000000"}},
		"forever": {file: settings{"log.retention.hours": "-5"}, want: settings{"log.retention.ms": "-1"}},
		"minutes before hours": {file: settings{"log.retention.hours": "1", "log.retention.minutes": "2"},
			want: settings{"log.retention.ms": "120000"}},
		"milliseconds before minutes": {file: settings{"log.retention.ms": "7", "log.retention.minutes": "2"},
			want: settings{"log.retention.ms": "7"}},
		"cluster before file": {file: settings{"log.retention.ms": "7", "log.cleanup.policy": "compact"},
			cluster: settings{"log.retention.ms": "8"},
			want:    settings{"log.retention.ms": "8", "log.cleanup.policy": "compact"}},
		"broker before cluster": {file: settings{"log.retention.bytes": "7"},
			cluster: settings{"log.retention.bytes": "8"}, broker: settings{"log.retention.bytes": "9"},
			want: settings{"log.retention.bytes": "9"}},
		"other defaults": {file: settings{"log.roll.hours": "1", "log.cleaner.delete.retention.ms": "5"},
			want: settings{"log.roll.ms": "3600000", "log.cleaner.delete.retention.ms": "5"}},
	} {
		t.Run(name, func(t *testing.T) {
			k := newKafka(t)
			k.topic("a", nil)
			k.options.Properties = c.file
			for resource, set := range map[string]settings{"": c.cluster, "1": c.broker, "2": {"log.retention.ms": "1"}} {
				for name, value := range set {
					k.config(config.Broker, resource, name, value)
				}
			}
			done := k.imported()
			if !maps.Equal(done.Defaults, c.want) {
				t.Errorf("stored %v, want %v", done.Defaults, c.want)
			}
			wantLine(t, done.Ignored, "broker 2: log.retention.ms")
		})
	}
}

func TestTheFilesDefaultsHoldWithoutTheFile(t *testing.T) {
	k := newKafka(t)
	k.topic("a", batches(0, 3, longAgo))
	k.topic("own", nil)
	k.config(config.Topic, "own", "retention.ms", "5000")
	k.options.Properties = settings{"log.retention.hours": "-1", "log.cleanup.policy": "delete,compact",
		"min.insync.replicas": "2", "offsets.retention.minutes": "99999", "default.replication.factor": "3"}
	done := k.imported()
	if want := (settings{"offsets.retention.minutes": "99999"}); !maps.Equal(done.Properties, want) {
		t.Errorf("the node is to be started with %v, want %v", done.Properties, want)
	}
	wantLine(t, done.Warnings, "not carried over", "default.replication.factor")
	if hasLine(done.Warnings, "would lose") {
		t.Errorf("warnings: %q", done.Warnings)
	}
	n := k.serve(nil)
	n.wantConfig("a", "retention.ms", "-1")
	n.wantConfig("a", "cleanup.policy", "delete,compact")
	n.wantConfig("a", "min.insync.replicas", "2")
	n.wantConfig("own", "retention.ms", "5000")
	n.wantOffsets("a", 0, 3) // with acks=all, although there is one replica
}

func TestTheMinISRThatKafkaStoresByItselfIsLeftToTheFileOfServe(t *testing.T) {
	k := newKafka(t)
	k.topic("a", nil)
	k.config(config.Broker, "", "min.insync.replicas", "1")
	k.imported()
	k.serve(settings{"min.insync.replicas": "2"}).wantConfig("a", "min.insync.replicas", "2")
}

func TestAnInvalidDefaultInTheFileIsRefused(t *testing.T) {
	k := newKafka(t)
	k.topic("a", nil)
	k.options.Properties, k.options.Force = settings{"log.retention.hours": "${env:HOURS}"}, true
	k.refused("--config", "retention.ms")
}

func TestEveryTopicThatWouldLoseRecordsIsNamed(t *testing.T) {
	k := newKafka(t)
	for topic, own := range map[string]settings{
		"old": nil, "aged": {"retention.ms": "1000"}, "large": {"retention.ms": "-1", "retention.bytes": "1"},
		"kept": {"retention.ms": "-1"}, "compacted": {"cleanup.policy": "compact"},
		"decided": {"retention.ms": "1000", "cleanup.policy": "delete"},
	} {
		k.topic(topic, batches(0, 3, longAgo))
		for name, value := range own {
			k.config(config.Topic, topic, name, value)
		}
	}
	k.topic("mixed", append(batches(0, 1, farAhead), batches(1, 2, longAgo)...))
	k.topic("fresh", batches(0, 3, farAhead))
	k.topic("later", batches(0, 3, farAhead))
	k.config(config.Topic, "later", "retention.ms", "1000")
	k.topic("empty", nil)
	done := k.imported()
	for topic, want := range map[string]bool{"old": true, "mixed": true, "aged": true, "large": true,
		"kept": false, "compacted": false, "decided": false, "fresh": false, "empty": false} {
		if hasLine(done.Warnings, "topic "+topic+" would lose records") != want {
			t.Errorf("topic %s: want a warning: %t; got %q", topic, want, done.Warnings)
		}
	}
	wantLine(t, done.Warnings, "topic later will lose records")
	n := k.serve(done.Properties)
	n.wantConfig("old", "retention.ms", "-1")
	n.wantConfig("aged", "cleanup.policy", "")
}

func TestAFileWithoutRetentionDoesNotSilenceTheWarning(t *testing.T) {
	k := newKafka(t)
	k.topic("old", batches(0, 3, longAgo))
	k.options.Properties = settings{}
	wantLine(t, k.imported().Warnings, "topic old would lose records")
}

func TestSecretsAreNeitherShownNorStored(t *testing.T) {
	const secret = "Hunter2"
	k := newKafka(t)
	k.topic("a", nil)
	names := []string{"ssl.keystore.password", "listener.name.x.ssl.key.password", "plugin.token",
		"listener.name.x.plain.sasl.jaas.config"}
	k.options.Properties = settings{secret: ""}
	for _, name := range names {
		k.config(config.Broker, "1", name, secret)
		k.options.Properties[name] = secret
	}
	done := k.imported()
	for _, name := range names {
		wantLine(t, done.Ignored, name)
	}
	if text := fmt.Sprintf("%+v", *done); strings.Contains(text, secret) {
		t.Errorf("the report shows the secret: %s", text)
	}
	for path, file := range snapshot(t, k.options.Data) {
		if strings.Contains(file.content, secret) {
			t.Errorf("%s holds the secret", path)
		}
	}
}
