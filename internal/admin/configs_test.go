package admin

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/marker"
	"ottla/protocol/config"
)

func TestUnsettingTheTrashOfAnUpgradedClusterTurnsItOff(t *testing.T) {
	entry := kmsg.DescribeConfigsResponseResourceConfig{Name: marker.TrashMs, Value: new("1000")}
	entry.ConfigSynonyms = []kmsg.DescribeConfigsResponseResourceConfigConfigSynonym{
		{Name: marker.TrashMs, Value: new("1000"), Source: kmsg.ConfigSourceDynamicDefaultBrokerConfig},
		{Name: marker.TrashMs, Value: new("0"), Source: kmsg.ConfigSourceDefaultConfig},
	}
	broker := kmsg.DescribeConfigsResponseResource{ResourceName: "1"}
	broker.Configs = append(broker.Configs, entry)
	before := splitIntoLayers(config.Broker, broker).Layers
	after := before
	after.DynamicDefault = nil
	if was, is := before.Int(marker.TrashMs), after.Int(marker.TrashMs); was != 1000 || is != 0 {
		t.Errorf("the trash goes from %d to %d ms", was, is)
	}
}
