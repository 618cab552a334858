package decide

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
	"ottla/protocol/config"
)

func TestSwitchingTieringOnIsCountedUntilTheTopicIsDeleted(t *testing.T) {
	id := protocol.TopicID{1}
	v, _ := image.Empty().Apply(0, 0, []*record.Record{
		record.Of(&record.FeatureLevel{Name: record.Feature, Level: int32(record.LevelOfTiering)}),
		record.Of(&record.Config{ResourceType: int32(config.Broker), Name: config.StorageID, Value: new("store")}),
		record.Of(&record.Topic{Name: "t", Id: id[:]}),
	})
	apply := func(req kmsg.Request, want int32) {
		t.Helper()
		outcome, err := Decide(Env{}, v, time.Time{}, protocol.Itself, req)
		if err != nil {
			t.Fatal(err)
		}
		if v, _ = v.Apply(v.Offset()+1, 0, outcome.Records); v.TieringActivations("t") != want {
			t.Fatalf("%d activations after %+v, want %d", v.TieringActivations("t"), req, want)
		}
	}
	set := func(enable string) kmsg.Request {
		return &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
				{Name: "remote.storage.enable", Value: &enable},
				{Name: "remote.log.delete.on.disable", Value: new("true")},
			},
		}}}
	}
	apply(set("true"), 1)
	apply(set("TRUE"), 1)
	apply(set("false"), 1)
	apply(&kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t",
		Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: "remote.storage.enable", Value: new("true")}},
	}}}, 2)
	apply(&kmsg.DeleteTopicsRequest{TopicNames: []string{"t"}}, 0)
}

func TestSwitchingTieringOffFencesFollowersThatHaveMissedIt(t *testing.T) {
	b := newTableBench(t)
	b.expect(b.createWith("t", tieringConfig, "true", "remote.log.delete.on.disable", "true"), "")
	before := b.img.Topic("t").Partitions
	b.expect(b.set(config.Topic, "t", tieringConfig, "false"), "")
	if n := b.img.TieringActivations("t"); n != 1 {
		t.Errorf("a topic that was created as tiered has %d activations after the switch, want 1", n)
	}
	for n, p := range b.img.Topic("t").Partitions {
		if p.Leader != before[n].Leader || p.LeaderEpoch <= before[n].LeaderEpoch {
			t.Errorf("partition %d was %+v and is %+v, want the same leader in a new epoch", n, before[n], p)
		}
	}
}
