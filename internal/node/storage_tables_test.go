package node

import (
	"testing"

	"ottla/protocol/config"
)

func TestATableNeedsTheStoreAsATieredTopicDoes(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		c.start(0, "")
		c.start(1, "")
		c.wantCause(c.createWith(config.IcebergMode, config.TableKeyValue), "Iceberg tables cannot be enabled")
	})
	inStorageCluster(t, func(c storageTestCluster) {
		n := c.start(0, "")
		if refusal := c.createWith(config.IcebergMode, config.TableKeyValue); refusal != "" {
			c.Fatal(refusal)
		}
		_, err := c.try(1, "")
		c.wantCause(err, "every broker must see its object store")
		c.wantCause(c.alterStorageID(nil), "INVALID_REQUEST")
		if img := n.metadata.Image(); img.FirstTieredTopic() != "" || img.Catalog() != nil {
			c.Error("the table has switched tiered storage on")
		}
	})
}
