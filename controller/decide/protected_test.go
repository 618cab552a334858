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

func TestAnEarlierTopicWithTheCatalogsNameStaysTheUsers(t *testing.T) {
	id := protocol.TopicID{1}
	v, _ := image.Empty().Apply(0, 0, []*record.Record{
		record.Of(&record.FeatureLevel{Name: record.Feature, Level: int32(record.LevelOfTiering)}),
		record.Of(&record.Topic{Name: protocol.CatalogTopic, Id: id[:]}),
	})
	if v.Topic(protocol.CatalogTopic) == nil || v.Catalog() != nil || v.IsInternal(protocol.CatalogTopic) {
		t.Fatal("the user's topic is missing, or counts as the catalog")
	}
	if err := (&decision{view: v}).mayTier("orders"); err != errCatalogNameTaken {
		t.Errorf("tiering a topic: %v", err)
	}
	req := &kmsg.DeleteTopicsRequest{TopicNames: []string{protocol.CatalogTopic}}
	if outcome, err := Decide(Env{}, v, time.Time{}, protocol.Itself, req); err != nil || len(outcome.Records) != 1 {
		t.Errorf("deleting the user's topic: %+v, %v", outcome, err)
	}
}

func TestAnUncleanElectionOfTheCatalogMustNameItAndKeepsUnlistedObjects(t *testing.T) {
	v, env := threeBrokers()
	id, directory := protocol.TopicID{9}, protocol.ID{0: 'b', 15: 1}
	v, _ = v.Apply(v.Offset()+1, 0, []*record.Record{
		image.CatalogMark(), record.Of(&record.Topic{Name: protocol.CatalogTopic, Id: id[:]}),
		record.Of(&record.Config{
			ResourceType: int32(config.Topic), ResourceName: protocol.CatalogTopic,
			Name: "unclean.leader.election.enable", Value: new("false"),
		}),
		record.Of(&record.Config{
			ResourceType: int32(config.Broker), Name: "unclean.leader.election.enable", Value: new("true"),
		}),
		record.Of(&record.Partition{
			TopicId: id[:], Replicas: []int32{1}, Directories: directory[:], Leader: int32(protocol.NoBroker),
		}),
	})
	if records, _ := ElectUnclean(env, v); len(records) > 0 {
		t.Errorf("the cluster's default has elected a leader: %v", records)
	}
	d := &decision{Env: env, view: v}
	if _, err := d.electLeaders(&kmsg.ElectLeadersRequest{ElectionType: uncleanElection}); err != nil ||
		len(d.records) > 0 {
		t.Errorf("electing all partitions: %v, %v", d.records, err)
	}
	if err := d.electNamed(protocol.CatalogTopic, 0, uncleanElection); err != nil || len(d.records) != 3 {
		t.Fatalf("electing it by name: %v, %v", d.records, err)
	}
	v, _ = v.Apply(v.Offset()+1, 0, d.records[:2]) // the election may be cut after any record
	if v.CatalogLoss() != v.Offset() {
		t.Errorf("the loss is at offset %d, want %d", v.CatalogLoss(), v.Offset())
	}
	replace := &kmsg.AlterConfigsRequest{
		Resources: []kmsg.AlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker}},
	}
	outcome, err := Decide(env, v, time.Time{}, protocol.Itself, replace)
	if err != nil || len(outcome.Records) == 0 {
		t.Fatalf("replacing the cluster's configs: %+v, %v", outcome, err)
	}
	if v, _ = v.Apply(v.Offset()+1, 0, outcome.Records); v.Config(config.Broker, "")[config.KeepUnlisted] != "true" {
		t.Errorf("the cluster's configs are %v", v.Config(config.Broker, ""))
	}
}

func TestAnUncleanElectionOfTheRegistryMustNameItAndCountsAsALoss(t *testing.T) {
	v, env := threeBrokers()
	id, directory := protocol.TopicID{9}, protocol.ID{0: 'b', 15: 1}
	v, _ = v.Apply(v.Offset()+1, 0, []*record.Record{
		v.RegistryLossRecord(2), record.Of(&record.Topic{Name: protocol.RegistryTopic, Id: id[:]}),
		record.Of(&record.Partition{
			TopicId: id[:], Replicas: []int32{1}, Directories: directory[:], Leader: int32(protocol.NoBroker),
		}),
	})
	if v.Registry() != nil || v.IsInternal(protocol.RegistryTopic) {
		t.Error("a topic without the mark counts as the registry's")
	}
	v, _ = v.Apply(v.Offset()+1, 0, []*record.Record{image.RegistryMark()})
	d := &decision{Env: env, view: v}
	if err := d.electUnnamed(v.Registry(), 0, uncleanElection); err == nil {
		t.Error("an election of all partitions includes the registry's")
	}
	if err := d.electNamed(protocol.RegistryTopic, 0, uncleanElection); err != nil || len(d.records) != 2 {
		t.Fatalf("electing it by name: %v, %v", d.records, err)
	}
	if v, _ = v.Apply(v.Offset()+1, 0, d.records[:1]); v.RegistryLosses() != 3 {
		t.Errorf("%d losses before the new leader, want 3", v.RegistryLosses())
	}
}
