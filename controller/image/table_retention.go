package image

import (
	"strconv"

	"ottla/controller/record"
	"ottla/internal/base/tableconfig"
	"ottla/protocol"
	"ottla/protocol/config"
)

// tableRetentions is the resource with the last tableconfig.RetentionMs of each topic that has left a table behind.
// The name of such an internal config is the topic's id.
const tableRetentions = "/table.retentions"

// TablesExpireAlone reports whether rows go on expiring after their topic is deleted.
func (i *Image) TablesExpireAlone() bool { return i.MetadataLevel() >= record.LevelOfSafeDefaults }

// TableRetentionMs returns the age at which a table's rows expire, or -1. Its topic may be deleted.
func (i *Image) TableRetentionMs(id protocol.TopicID) int64 {
	if i.TablesExpireAlone() {
		i = i.WithTrash()
	} else {
		i = i.Live()
	}
	if t := i.TopicByID(id); t != nil {
		return tableconfig.Of(i.Config(config.Topic, t.Name)).RetentionMs
	}
	last := i.Config(internalScope, tableRetentions)[id.String()]
	return tableconfig.Of(map[string]string{tableconfig.RetentionMs: last}).RetentionMs
}

// keepTableRetentionRecords returns the records that keep TableRetentionMs as it is when the topic's configs go.
func (i *Image) keepTableRetentionRecords(id protocol.TopicID) []*record.Record {
	if i.Table(id) == nil || !i.TablesExpireAlone() || i.TableRetentionMs(id) < 0 {
		return nil
	}
	return i.ownerRecords(tableRetentions, id.String(), strconv.FormatInt(i.TableRetentionMs(id), 10))
}

// UnsetTableRetentionRecords returns the records that stop the expiry of a table whose topic is deleted for good.
func (i *Image) UnsetTableRetentionRecords(id protocol.TopicID) []*record.Record {
	return i.ownerRecords(tableRetentions, id.String(), "")
}

// TableRemovalRecords returns the records that forget a table, with its internal config.
func (i *Image) TableRemovalRecords(id protocol.TopicID) []*record.Record {
	return append(i.UnsetTableRetentionRecords(id), record.Of(&record.TableRemoval{TopicId: id[:]}))
}
