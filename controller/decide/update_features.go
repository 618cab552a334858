package decide

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/record"
	"ottla/protocol"
)

// The kinds of a change of a feature's level.
const (
	upgrade         = 1
	safeDowngrade   = 2
	unsafeDowngrade = 3
)

// updateFeatures decides key 57: all updates or none. If a feature is named twice, the last counts.
// Raising ottla.metadata finalizes an upgrade, so it also turns on the features that come with the new
// levels, unless the request names them.
func (d *decision) updateFeatures(req *kmsg.UpdateFeaturesRequest) (Outcome, error) {
	resp := req.ResponseKind().(*kmsg.UpdateFeaturesResponse)
	last := make(map[string]int, len(req.FeatureUpdates))
	for n := range req.FeatureUpdates {
		last[req.FeatureUpdates[n].Feature] = n
	}
	metadataLevel := d.view.MetadataLevel() // as it will be if the request succeeds
	if n, named := last[record.Feature]; named {
		metadataLevel = max(metadataLevel, req.FeatureUpdates[n].MaxVersionLevel)
	}
	for n := range req.FeatureUpdates {
		u := &req.FeatureUpdates[n]
		if last[u.Feature] != n {
			continue
		}
		if err := d.updateFeature(u, kindOf(req.Version, u), metadataLevel); err != nil {
			d.records = nil
			err = protocol.Errorf(kerr.InvalidUpdateVersion, "The update failed for all features since the following feature had an error: %s", *protocol.ErrorMessage(err))
			resp.ErrorCode, resp.ErrorMessage = protocol.ErrorCode(err), protocol.ErrorMessage(err)
			return d.outcome(resp, false)
		}
	}
	for _, r := range raiseTo(d.view, metadataLevel) {
		if f := r.GetFeatureLevel(); f.Name != record.Feature {
			if _, named := last[f.Name]; !named {
				d.records = append(d.records, r)
			}
		}
	}
	d.records = append(d.records, restartOffsetRetention(d.view, metadataLevel, d.now)...)
	d.records = append(d.records, dropImpliedMinISR(d.view, metadataLevel)...)
	if req.Version < 2 {
		none := "NONE" // as Kafka says it
		for n := range req.FeatureUpdates {
			r := kmsg.NewUpdateFeaturesResponseResult()
			r.Feature, r.ErrorMessage = req.FeatureUpdates[n].Feature, &none
			resp.Results = append(resp.Results, r)
		}
	}
	return d.outcome(resp, req.ValidateOnly)
}

func kindOf(version int16, u *kmsg.UpdateFeaturesRequestFeatureUpdate) int8 {
	switch {
	case version > 0:
		return u.UpgradeType
	case u.AllowDowngrade:
		return safeDowngrade
	}
	return upgrade
}

// updateFeature adds the record of one update; an error is Kafka's words for what is wrong with it.
func (d *decision) updateFeature(u *kmsg.UpdateFeaturesRequestFeatureUpdate, kind int8, metadataLevel int16) error {
	level, now := u.MaxVersionLevel, d.view.Feature(u.Feature)
	_, known := Supported()[u.Feature]
	lowest := int16(0) // that a downgrade can reach
	switch u.Feature {
	case record.Feature:
		lowest = d.view.MetadataLevel()
	case protocol.MetadataVersion:
		now, lowest = protocol.CurrentMetadataVersion, protocol.CurrentMetadataVersion
	}
	refuse := func(why string) error {
		return protocol.Errorf(kerr.InvalidUpdateVersion, "Invalid update version %d for feature %s. %s", level, u.Feature, why)
	}
	switch {
	case kind < upgrade || kind > unsafeDowngrade:
		return refuse("The controller does not support the given upgrade type.")
	case level < 0:
		return refuse("A feature version cannot be less than 0.")
	}
	if lacking := d.unsupported(u.Feature, level); lacking != "" {
		return refuse(lacking)
	}
	switch {
	case !known && now == 0:
		return refuse(fmt.Sprintf("Feature %s not found.", u.Feature))
	case level < now && kind == upgrade:
		return refuse("Can't downgrade the version of this feature without setting the upgrade type to either safe or unsafe downgrade.")
	case level > now && kind != upgrade:
		return refuse("Can't downgrade to a newer version.")
	case level < lowest:
		why := "Refusing to perform the requested downgrade because it might delete metadata information."
		if kind == unsafeDowngrade {
			why = "Unsafe metadata downgrade is not supported in this version."
		}
		return protocol.Errorf(kerr.InvalidUpdateVersion, "Unsupported %s downgrade from %d to %d. %s", u.Feature, now, level, why)
	case level > now && metadataLevel < requiredLevel(u.Feature, level):
		return refuse(fmt.Sprintf("%s could not be set to %d because it depends on %s level %d. "+
			"Run `ottla cluster finalize`.", u.Feature, level, record.Feature, requiredLevel(u.Feature, level)))
	case level != now:
		d.records = append(d.records, record.Of(&record.FeatureLevel{Name: u.Feature, Level: int32(level)}))
	}
	if level == 0 && metadataLevel >= requiredLevel(u.Feature, 1) {
		d.records = append(d.records, noteTurnedOff(d.view, u.Feature)...)
	}
	return nil
}

// unsupported tells who does not understand a level, of this node and all that are registered; "" if everybody does.
func (d *decision) unsupported(feature string, level int16) string {
	local := fmt.Sprintf("Local controller %d", d.view.ControllerID())
	if feature == protocol.MetadataVersion { // no node registers it
		return outside(local, level, protocol.MinMetadataVersion, protocol.CurrentMetadataVersion)
	}
	own := Supported()[feature]
	if why := outside(local, level, own.Min, own.Max); why != "" {
		return why
	}
	for _, b := range d.view.Brokers() {
		r := rangeOf(feature, b.Features)
		if why := outside(fmt.Sprintf("Broker %d", b.ID), level, r.Min, r.Max); why != "" {
			return why
		}
	}
	for _, c := range d.view.Controllers() {
		if c.ID == d.view.ControllerID() {
			continue
		}
		r := rangeOf(feature, c.Features)
		if why := outside(fmt.Sprintf("Controller %d", c.ID), level, r.Min, r.Max); why != "" {
			return why
		}
	}
	return ""
}

func outside(who string, level, lowest, highest int16) string {
	switch {
	case level >= lowest && level <= highest:
		return ""
	case highest == 0:
		return who + " does not support this feature."
	case lowest == highest:
		return fmt.Sprintf("%s only supports versions %d", who, lowest)
	}
	return fmt.Sprintf("%s only supports versions %d-%d", who, lowest, highest)
}
