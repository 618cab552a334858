package decide

import (
	"fmt"
	"slices"
	"time"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
	"ottla/protocol/config"
)

// firstReleasedLevel is the level of ottla.metadata that every release supports. No rollback needs a
// lower one, so levels up to it do not wait for finalization.
const firstReleasedLevel int16 = 5

// The upgrade clock says since when all nodes have supported a level above the finalized one. It is a
// Config record of a resource type that Kafka does not have: no request reads or changes it, and
// earlier releases keep it without looking at it.
const (
	internalResource config.Scope = 127
	clockName                     = "upgrade.clock"
	clockFormat                   = "level=%d since.ms=%d"
)

// upgradeClock returns since when all nodes have supported level, in Unix milliseconds.
func upgradeClock(v *image.Image, level int16) (sinceMs int64, running bool) {
	var stored int16
	_, err := fmt.Sscanf(v.Config(internalResource, "")[clockName], clockFormat, &stored, &sinceMs)
	return sinceMs, err == nil && stored == level
}

func setUpgradeClock(value *string) *record.Record {
	return record.Of(&record.Config{ResourceType: int32(internalResource), Name: clockName, Value: value})
}

// stopUpgradeClock returns the record that removes the clock, if v has one.
func stopUpgradeClock(v *image.Image) []*record.Record {
	if _, set := v.Config(internalResource, "")[clockName]; !set {
		return nil
	}
	return []*record.Record{setUpgradeClock(nil)}
}

// finalizeAfterMs is the value of ottla.finalize.after.ms: negative for never. An active controller of
// the first release stores any text for it, and one that is not a number counts as never.
func finalizeAfterMs(static map[string]string, v *image.Image) int64 {
	values := config.Values{Static: static, DynamicDefault: v.Config(config.Broker, "")}
	const name = "ottla.finalize.after.ms"
	if text, set := values.DynamicDefault[name]; set && config.Lookup(config.Broker, name).Validate(text) != nil {
		return -1
	}
	return values.Millis(name).Milliseconds()
}

// ReviewUpgrade returns the records that start or stop the upgrade clock, or that finalize the upgrade
// when its time has come. If due is not zero, the caller must call again then; otherwise only when the
// image changes.
//
// The active controller must call it before it decides a registration. A rollback may have happened
// under an older controller, and then the old registration is the only sign that the clock must restart.
func ReviewUpgrade(static map[string]string, v *image.Image, now time.Time) (_ []*record.Record, due time.Time) {
	level := commonLevel(v, record.Feature, record.MaxLevel)
	if level <= v.MetadataLevel() || len(v.Brokers())+len(v.Controllers()) == 0 {
		return stopUpgradeClock(v), time.Time{}
	}
	afterMs := finalizeAfterMs(static, v)
	sinceMs, running := upgradeClock(v, level)
	switch {
	case afterMs == 0: // nothing to wait for
	case v.MetadataLevel() < firstReleasedLevel:
		return raiseTo(v, min(level, firstReleasedLevel)), time.Time{}
	case !running:
		return []*record.Record{setUpgradeClock(new(fmt.Sprintf(clockFormat, level, now.UnixMilli())))}, time.Time{}
	case afterMs < 0:
		return nil, time.Time{}
	case now.UnixMilli() < sinceMs+afterMs:
		return nil, time.UnixMilli(sinceMs + afterMs)
	case len(fencedBrokers(v)) > 0: // it may be down because of the upgrade, or on its way back
		return nil, time.Time{}
	}
	return slices.Concat(raiseFormat(v), restartOffsetRetention(v, level, now), dropImpliedMinISR(v, level)), time.Time{}
}

// restartOffsetRetention returns the records that go with raising ottla.metadata to level. They give idle groups a
// whole retention in which to commit, before the stricter expiry applies to them.
func restartOffsetRetention(v *image.Image, level int16, now time.Time) []*record.Record {
	if v.MetadataLevel() >= record.LevelOfOffsetExpiry || level < record.LevelOfOffsetExpiry {
		return nil
	}
	return v.OffsetRetentionRecords(now)
}

func fencedBrokers(v *image.Image) (ids []int32) {
	for _, b := range v.Brokers() {
		if b.Fenced {
			ids = append(ids, int32(b.ID))
		}
	}
	return ids
}

// DescribeUpgrade returns what finalization would change and what it waits for, or nil if no node
// supports a level above the finalized one.
func DescribeUpgrade(static map[string]string, v *image.Image) *protocol.Upgrade {
	supported := map[int32]int16{} // the lower level, for a node with both roles
	target := record.MaxLevel
	note := func(id protocol.BrokerID, ranges map[string]image.FeatureRange) {
		level := rangeOf(record.Feature, ranges).Max
		if other, both := supported[int32(id)]; !both || level < other {
			supported[int32(id)] = level
		}
		target = max(target, level)
	}
	for _, b := range v.Brokers() {
		note(b.ID, b.Features)
	}
	for _, c := range v.Controllers() {
		note(c.ID, c.Features)
	}
	if target <= v.MetadataLevel() {
		return describeLateFeatures(v)
	}
	u := &protocol.Upgrade{Down: fencedBrokers(v)}
	for _, r := range raiseTo(v, target) {
		f := r.GetFeatureLevel()
		u.Features = append(u.Features, protocol.PendingFeature{
			Name: f.Name, Level: v.Feature(f.Name), Target: int16(f.Level),
		})
	}
	for id, level := range supported {
		if level < target {
			u.Outdated = append(u.Outdated, id)
		}
	}
	slices.Sort(u.Outdated)
	if sinceMs, running := upgradeClock(v, target); running && finalizeAfterMs(static, v) >= 0 {
		u.FinalizeAtMs = sinceMs + finalizeAfterMs(static, v)
	}
	return u
}
