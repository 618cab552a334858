package image

import (
	"ottla/controller/record"
	"ottla/protocol"
)

// loweredFactors is the resource with an internal config for each topic that WasLowered. Its name is the topic's id.
const loweredFactors = "/lowered"

// WasLowered reports whether a client has lowered a topic's replication factor below 3, and it is still unknown
// whether that was a choice or a step in shrinking the cluster.
func (i *Image) WasLowered(id protocol.TopicID) bool {
	return i.Config(internalScope, loweredFactors)[id.String()] != ""
}

// LoweredRecords returns the records that set WasLowered.
func (i *Image) LoweredRecords(id protocol.TopicID, lowered bool) []*record.Record {
	value := ""
	if lowered && i.MetadataLevel() >= record.LevelOfSafeDefaults {
		value = "true"
	}
	return i.ownerRecords(loweredFactors, id.String(), value)
}
