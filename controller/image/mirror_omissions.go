package image

import (
	"strings"

	"ottla/controller/record"
	"ottla/internal/meta/mirror/state"
)

const maxOmissionBytes = 4096

func omissionName(mirror string, group bool) string {
	if group {
		return "omitted.group." + mirror
	}
	return "omitted.topic." + mirror
}

// Omission returns the stored lines about the configs of a topic or group that a mirror has not copied.
func (i *Image) Omission(mirror string, group bool, name string) []string {
	if value := i.Config(internalScope, name)[omissionName(mirror, group)]; value != "" {
		return strings.Split(value, "\n")
	}
	return nil
}

// Omissions returns all of a mirror's, sorted by name.
func (i *Image) Omissions(mirror string) (all []state.Omission) {
	for _, name := range i.ConfigResources(internalScope) {
		for _, group := range []bool{false, true} {
			if lines := i.Omission(mirror, group, name); lines != nil {
				all = append(all, state.Omission{Group: group, Name: name, Lines: lines})
			}
		}
	}
	return all
}

// OmissionRecords returns the records that store o, or none if it is stored or the metadata level is too low.
func (i *Image) OmissionRecords(mirror string, o state.Omission) []*record.Record {
	if i.MetadataLevel() < record.LevelOfCustody {
		return nil
	}
	value := strings.Join(o.Lines, "\n")
	value = strings.ToValidUTF8(value[:min(len(value), maxOmissionBytes)], "")
	return i.ownerRecords(o.Name, omissionName(mirror, o.Group), value)
}
