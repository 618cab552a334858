package decide

import (
	"slices"

	"ottla/controller/image"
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

// lateFeatures were added to their metadata level after clusters could reach it. Such a cluster gets
// them from `ottla cluster finalize`, unless an administrator has turned them off.
var lateFeatures = []string{protocol.ShareFeature}

// turnedOff names the internal config that says so. The image cannot, because it forgets a feature
// at level 0.
func turnedOff(feature string) string { return "turned.off." + feature }

// noteTurnedOff returns the record that keeps finalization from turning a feature on again.
func noteTurnedOff(v *image.Image, feature string) []*record.Record {
	if _, noted := v.Config(internalResource, "")[turnedOff(feature)]; noted || !slices.Contains(lateFeatures, feature) {
		return nil
	}
	return []*record.Record{record.Of(&record.Config{
		ResourceType: int32(internalResource), Name: turnedOff(feature), Value: new("true"),
	})}
}

// describeLateFeatures is DescribeUpgrade for a cluster whose metadata level is final.
func describeLateFeatures(v *image.Image) *protocol.Upgrade {
	u := &protocol.Upgrade{Down: fencedBrokers(v)}
	for _, f := range dependentFeatures {
		_, off := v.Config(internalResource, "")[turnedOff(f.name)]
		if off || !slices.Contains(lateFeatures, f.name) || v.Feature(f.name) > 0 || v.MetadataLevel() < f.metadataLevel {
			continue
		}
		u.Features = append(u.Features, protocol.PendingFeature{Name: f.name, Target: f.level})
		note := func(id protocol.BrokerID, ranges map[string]image.FeatureRange) {
			if ranges[f.name].Max < f.level {
				u.Outdated = append(u.Outdated, int32(id))
			}
		}
		for _, b := range v.Brokers() {
			note(b.ID, b.Features)
		}
		for _, c := range v.Controllers() {
			note(c.ID, c.Features)
		}
	}
	if len(u.Features) == 0 {
		return nil
	}
	slices.Sort(u.Outdated)
	u.Outdated = slices.Compact(u.Outdated)
	return u
}
