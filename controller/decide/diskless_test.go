package decide

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/record"
	"ottla/protocol"
	"ottla/protocol/config"
)

func (b tableBench) createWith(topic string, configs ...string) (refusal *string) {
	t := kmsg.CreateTopicsRequestTopic{Topic: topic, NumPartitions: 1, ReplicationFactor: 1}
	for i := 0; i < len(configs); i += 2 {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: configs[i], Value: &configs[i+1]})
	}
	resp := b.apply(&kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{t}})
	return resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorMessage
}

func (b tableBench) expectDiskless(topic string, diskless, pointers bool) {
	b.Helper()
	c := b.img.Config(config.Topic, topic)
	if config.Diskless(c) != diskless || config.Tiered(c) != pointers || b.img.HasPointers(topic) != pointers {
		b.Fatalf("%s has the configs %v, and pointers: %t", topic, c, b.img.HasPointers(topic))
	}
}

func TestATopicThatWasDisklessStaysTiered(t *testing.T) {
	b := newTableBench(t)
	b.expect(b.createWith("t", config.DisklessEnable, "true", tieringConfig, "false"), "is or was diskless")
	b.expect(b.createWith("t", "remote.log.delete.on.disable", "true"), "")
	b.expect(b.set(config.Topic, "t", config.DisklessEnable, "true"), "")
	b.expectDiskless("t", true, true)
	b.expect(b.set(config.Topic, "t", "remote.log.copy.disable", "true"), "cannot have")
	b.apply(&kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t"},
	}})
	b.expectDiskless("t", false, true)
	b.expect(b.set(config.Topic, "t", tieringConfig, "false"), "is or was diskless")
	b.deleteTopic("t")
	b.expectDiskless("t", false, false)
}

func TestTheDisklessDefaultAppliesToNewTopicsOfUsers(t *testing.T) {
	b := newTableBench(t)
	b.expect(b.createWith("old"), "")
	b.expect(b.set(config.Broker, "", config.NewTopicsDiskless, "true"), "")
	b.expect(b.createWith("new"), "")
	b.expect(b.createWith("fast", config.DisklessEnable, "false"), "")
	b.expect(b.createWith("local", tieringConfig, "false"), "")
	b.expect(b.createWith("__consumer_offsets"), "")
	b.expect(b.set(config.Topic, "__consumer_offsets", config.DisklessEnable, "true"), "cannot be diskless")
	for topic := range b.img.Topics() {
		b.expectDiskless(topic.Name, topic.Name == "new", topic.Name == "new")
	}
}

func TestTheStorageEpochOnlyRises(t *testing.T) {
	b := newTableBench(t)
	if _, err := b.decide(StorageEpochRequest(2)); err == nil {
		t.Fatal("a cluster without a diskless topic has got a storage epoch")
	}
	b.expect(b.createWith("a", config.DisklessEnable, "true"), "")
	b.apply(StorageEpochRequest(3))
	b.apply(StorageEpochRequest(2))
	b.expect(b.createWith("b", config.DisklessEnable, "true"), "")
	if got := b.img.StorageEpoch(); got != 3 {
		t.Errorf("the storage epoch is %d, want 3", got)
	}
}

func TestARecoveredClusterRepeatsNoTieringActivation(t *testing.T) {
	var forgotten int32
	// The third is a recovery from before the old cluster had reached the second.
	for _, epoch := range []int32{5, 1_000_005, 1_999_990} {
		b, id := newTableBench(t), protocol.NewID()
		b.img, _ = b.img.Apply(b.img.Offset()+1, 1, []*record.Record{
			record.Of(&record.Topic{Name: "t", Id: id[:]}),
			record.Of(&record.Partition{
				TopicId: id[:], Replicas: []int32{1}, Isr: []int32{1}, Directories: make([]byte, 16), Leader: 1,
				LeaderEpoch: epoch,
			}),
		})
		b.expect(b.set(config.Topic, "t", config.DisklessEnable, "true"), "")
		got := b.img.TieringActivations("t")
		if got <= forgotten {
			t.Errorf("in leader epoch %d the activation is %d, want more than %d", epoch, got, forgotten)
		}
		forgotten = got
	}
}
