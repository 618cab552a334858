package handlers

import (
	"maps"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/record"
	"ottla/protocol/config"
)

func TestMirrorMakerSkipsWhatKafkaRefusesAndTerraformSeesNoDrift(t *testing.T) {
	own := map[string]string{
		"cleanup.policy": "compact", "retention.ms": "-1", "segment.bytes": "1000",
		"ottla.validation": "header", config.CompactedGrowth: "true", config.ConfluentValueValidation: "true",
		"diskless.enable": "true", "remote.storage.enable": "true", "message.format.version": "2.8",
	}
	var stored []*record.Record
	for name, value := range own {
		stored = append(stored, configRecord(int32(config.Topic), "t", name, value))
	}
	b := newBroker(t, stored...)
	b.settings.DynamicDefault = map[string]string{"ottla.durability": "memory", "message.max.bytes": "5000"}

	var mirrorMaker []string
	terraform, strimzi := map[string]string{}, map[string]string{}
	for _, c := range describe(b.dial(t), 2, kmsg.ConfigResourceTypeTopic, "t").Configs {
		isDefault := c.Source == kmsg.ConfigSourceDefaultConfig || c.Source == kmsg.ConfigSourceStaticBrokerConfig
		if !isDefault && !c.ReadOnly && !c.IsSensitive {
			mirrorMaker = append(mirrorMaker, c.Name)
		}
		if !isDefault && c.Source != kmsg.ConfigSourceDynamicDefaultBrokerConfig {
			terraform[c.Name] = *c.Value
		}
		if c.Source == kmsg.ConfigSourceDynamicTopicConfig { // kafka-configs --describe has the same rule
			strimzi[c.Name] = *c.Value
		}
	}
	if want := []string{"cleanup.policy", "max.message.bytes", "retention.ms"}; !slices.Equal(mirrorMaker, want) {
		t.Errorf("MirrorMaker copies %v, want %v", mirrorMaker, want)
	}
	if !maps.Equal(terraform, own) || !maps.Equal(strimzi, own) {
		t.Errorf("Terraform sees %v and Strimzi %v, want %v", terraform, strimzi, own)
	}
}
