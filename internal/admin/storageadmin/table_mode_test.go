package storageadmin

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
	"ottla/protocol/config"
)

func TestATableWithoutACommitterKeepsTheModeJSON(t *testing.T) {
	layout := &storageLayout{modes: map[string]string{}, tabled: map[protocol.TopicPartition]leadership{}}
	topic := kmsg.MetadataResponseTopic{Topic: new("t"), Partitions: make([]kmsg.MetadataResponseTopicPartition, 1)}
	layout.addTopic(topic, map[string]string{config.IcebergMode: config.TableJSON})
	if tables, _ := describeTables(layout, nil); len(tables) != 1 || tables[0].Mode != config.TableJSON {
		t.Errorf("got %+v", tables)
	}
}
