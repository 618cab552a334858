package store

import (
	"slices"

	"ottla/internal/registry/api"
)

// Apply makes changes visible, all at once.
func (s *State) Apply(changes ...Change) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.revision++
	for _, c := range changes {
		switch name := c.key.Name; c.key.Type {
		case schemaType:
			added, _ := c.value.(*Schema)
			s.applySchema(schemaID{name, c.key.Number}, added)
		case versionType:
			added, _ := c.value.(*versionValue)
			s.applyVersion(api.SubjectVersion{Subject: name, Version: c.key.Number}, added)
		case configType:
			added, _ := c.value.(*api.Config)
			s.applyConfig(name, added)
		case modeType:
			added, _ := c.value.(*api.ModeBody)
			s.applyMode(name, added)
		case contextType:
			s.applyContext(name, *c.value.(*Context))
		case floorType:
			s.floor = *c.value.(*idFloor)
		}
	}
}

func (s *State) applySchema(id schemaID, added *Schema) {
	context := api.JoinSubject(id.context, "")
	if old := s.schemas[id]; old != nil {
		delete(s.schemas, id)
		s.byDigest.remove(old.Digest, old)
		s.byGUID.remove(old.GUID, old)
		for _, r := range old.References {
			s.referrers.remove(r.Target(context), old)
		}
		s.bytes -= old.bytes()
	}
	if added == nil {
		return
	}
	s.schemas[id] = added
	s.byDigest.add(added.Digest, added)
	s.byGUID.add(added.GUID, added)
	for _, r := range added.References {
		s.referrers.add(r.Target(context), added)
	}
	s.bytes += added.bytes()
	s.applyContext(id.context, Context{LastID: id.id})
}

// applyVersion takes a version without its schema for deleted. Compaction has then removed the schema's
// record, and the version's own tombstone follows.
func (s *State) applyVersion(name api.SubjectVersion, value *versionValue) {
	var old, added *Schema
	if value != nil {
		added = s.schemas[schemaID{api.ContextOf(name.Subject), value.ID}]
	}
	versions := s.versions[name.Subject]
	i, found := search(versions, name.Version)
	if i < len(versions) {
		versions = slices.Clone(versions) // readers may hold the old slice
	}
	if found {
		old = versions[i].Schema
		versions = slices.Delete(versions, i, i+1)
	}
	if added != nil {
		versions = slices.Insert(versions, i, &Version{name, added, value.TimestampMs, value.Deleted})
	}
	if s.versions[name.Subject] = versions; len(versions) == 0 {
		delete(s.versions, name.Subject)
	}
	if old != added && old != nil {
		s.uses.remove(old, name)
		s.bytes -= entryBytes(name.Subject)
	}
	if old != added && added != nil {
		s.uses.add(added, name)
		s.bytes += entryBytes(name.Subject)
	}
}

func (s *State) applyConfig(subject string, added *api.Config) {
	s.bytes -= s.configs[subject].bytes
	delete(s.configs, subject)
	if added != nil {
		s.configs[subject] = configEntry{*added, entryBytes(subject) + settingsBytes(added.Settings)}
		s.bytes += s.configs[subject].bytes
	}
}

func (s *State) applyMode(subject string, added *api.ModeBody) {
	if _, set := s.modes[subject]; set {
		delete(s.modes, subject)
		s.bytes -= entryBytes(subject)
	}
	if added != nil {
		s.modes[subject] = added.Mode
		s.bytes += entryBytes(subject)
	}
}

func (s *State) applyContext(name string, c Context) {
	old, known := s.contexts[name]
	if !known {
		s.bytes += entryBytes(name)
	}
	c.LastID = max(c.LastID, old.LastID)
	s.contexts[name] = c
}
