package decide

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
)

// Supported returns the features that this build knows, with the levels that it supports. A node
// registers them, and UpdateFeatures accepts no others.
func Supported() map[string]image.FeatureRange {
	ranges := map[string]image.FeatureRange{record.Feature: {Min: record.MinLevel, Max: record.MaxLevel}}
	for _, f := range dependentFeatures {
		ranges[f.name] = image.FeatureRange{Max: f.level}
	}
	return ranges
}

// Founding returns the levels that a new cluster starts with: the highest of each feature.
func Founding() map[string]int16 {
	levels := make(map[string]int16)
	for name, r := range Supported() {
		levels[name] = r.Max
	}
	return levels
}

// raiseFormat returns the records that finalize an upgrade, or nil if there is nothing to finalize.
// They raise ottla.metadata to the highest level that all registered nodes support, including nodes
// that are down, and turn on the features that come with the new levels. A feature that came with an
// earlier level stays as an administrator has set it.
func raiseFormat(v *image.Image) []*record.Record {
	level := commonLevel(v, record.Feature, record.MaxLevel)
	if level <= v.MetadataLevel() || len(v.Brokers())+len(v.Controllers()) == 0 {
		return nil
	}
	return raiseTo(v, level)
}

// raiseTo returns the records that raise ottla.metadata to level, followed by those of the features
// that come with the new levels.
func raiseTo(v *image.Image, level int16) []*record.Record {
	rs := []*record.Record{record.Of(&record.FeatureLevel{Name: record.Feature, Level: int32(level)})}
	for _, f := range dependentFeatures {
		if v.MetadataLevel() < f.metadataLevel && f.metadataLevel <= level && v.Feature(f.name) < f.level {
			rs = append(rs, record.Of(&record.FeatureLevel{Name: f.name, Level: int32(f.level)}))
		}
	}
	return rs
}

// requiredLevel returns the level of ottla.metadata that a level of another feature needs.
func requiredLevel(feature string, level int16) int16 {
	for _, f := range dependentFeatures {
		if f.name == feature && 0 < level && level <= f.level {
			return f.metadataLevel
		}
	}
	return record.MinLevel
}

// commonLevel returns the highest level of a feature, up to limit, that all registered nodes support.
func commonLevel(v *image.Image, feature string, limit int16) int16 {
	for _, b := range v.Brokers() {
		limit = min(limit, rangeOf(feature, b.Features).Max)
	}
	for _, c := range v.Controllers() {
		limit = min(limit, rangeOf(feature, c.Features).Max)
	}
	return limit
}

// rangeOf is what a node that registered these ranges understands of a feature. One that says nothing about metadata records was built before there were levels.
func rangeOf(feature string, ranges map[string]image.FeatureRange) image.FeatureRange {
	r, told := ranges[feature]
	if !told && feature == record.Feature {
		r = image.FeatureRange{Min: record.MinLevel, Max: record.MinLevel}
	}
	return r
}

// checkLevel refuses records that a node of this cluster may not be able to read.
func (d *decision) checkLevel() error {
	for _, r := range d.records {
		if err := RequireLevel(d.view, record.Level(r), "This operation"); err != nil {
			return err
		}
	}
	return nil
}

// RequireLevel returns UNSUPPORTED_VERSION, with the operator's next step, if ottla.metadata is below
// level. what is the subject of the message, such as "This operation".
func RequireLevel(v *image.Image, level int16, what string) error {
	if v.MetadataLevel() >= level {
		return nil
	}
	return protocol.Errorf(kerr.UnsupportedVersion,
		"%s requires level %d of %s, but the cluster is at level %d. "+
			"Upgrade all nodes, then run `ottla cluster finalize`.",
		what, level, record.Feature, v.MetadataLevel())
}
