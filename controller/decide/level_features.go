package decide

import (
	"ottla/controller/record"
	"ottla/protocol"
)

// dependentFeature is a level of a Kafka feature that needs a level of ottla.metadata.
type dependentFeature struct {
	name          string
	level         int16
	metadataLevel int16
}

// dependentFeatures says which features come with which level of ottla.metadata. A row makes nodes
// register the feature, new clusters start with it, and finalization turn it on; UpdateFeatures
// refuses it below its metadata level. The rows of one feature are in ascending order.
//
// Add a row only when the whole feature works, because clients change their behaviour when they see it.
var dependentFeatures = []dependentFeature{
	{record.Transactions, record.MaxTransactions, record.LevelOfTransactions},
	{"group.version", 1, record.LevelOfGroupConfigs},
	{protocol.StreamsFeature, 1, record.LevelOfGroupConfigs},
	{protocol.ShareFeature, protocol.DeadLettersLevel, record.LevelOfGroupConfigs},
}
