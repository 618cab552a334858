package importer

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/registry/api"
	"ottla/internal/registry/schema"
)

// recordKey is the key of a record in the topic of Confluent's registry, Karapace or Redpanda.
type recordKey struct {
	Type    string `json:"keytype"`
	Subject string `json:"subject"`
	Version int32  `json:"version"`
	// Sequence is the offset that a Redpanda node expected. A record at another one has lost a race.
	Sequence *int64 `json:"seq"`
}

// FromTopic replays the records of a registry's topic. Like those registries it skips a record that it
// cannot read, with a warning.
func FromTopic(records iter.Seq2[*kgo.Record, error]) (*Snapshot, error) {
	const maxWarnings = 10
	s := newSnapshot()
	total, skipped := 0, 0
	var end int64
	for r, err := range records {
		if err != nil {
			return nil, err
		}
		total++
		end = r.Offset + 1
		if err := s.replay(r); errors.Is(err, errCopied) {
			return nil, err
		} else if err != nil {
			if skipped++; skipped <= maxWarnings {
				s.warnings = append(s.warnings, fmt.Sprintf("skipped the record at offset %d: %v", r.Offset, err))
			}
		}
	}
	if skipped == total {
		return nil, errors.New("it has no records of a schema registry")
	}
	if skipped > maxWarnings {
		s.warnings = append(s.warnings, fmt.Sprintf("skipped %d records in all", skipped))
	}
	s.allowForRemovedIDs(s.unseenVersions + end - int64(total))
	return s, nil
}

// allowForRemovedIDs raises the highest ids by the number of records that compaction has removed. Each of those may
// have taken one id, which records in other topics may still have.
func (s *Snapshot) allowForRemovedIDs(removed int64) {
	if removed <= 0 {
		return
	}
	s.lastIDs.raise("", 0) // compaction may have left the default context no schema
	for scope, id := range s.lastIDs {
		s.lastIDs[scope] = max(id, int32(min(int64(id)+removed, math.MaxInt32/2))) // leaves ids for new schemas
	}
}

var errCopied = errors.New("it is a copy of Redpanda's topic with other offsets, which decide whether a record " +
	"counts; import from the original topic or from the registry's URL")

func (s *Snapshot) replay(r *kgo.Record) error {
	var key recordKey
	if json.Unmarshal(r.Key, &key) != nil || key.Type == "" {
		return errors.New("its key is not a schema registry's")
	}
	key.Subject = api.JoinSubject(api.SplitSubject(key.Subject))
	switch {
	case len(r.Value) == 0 || string(r.Value) == "null":
		s.remove(key)
		return nil
	case key.Sequence != nil && *key.Sequence > r.Offset:
		return errCopied
	case key.Sequence != nil && *key.Sequence < r.Offset:
		return fmt.Errorf("it was written for offset %d, so Redpanda ignores it too", *key.Sequence)
	}
	return s.put(key, r.Value)
}

// remove replays a tombstone.
func (s *Snapshot) remove(key recordKey) {
	switch key.Type {
	case "SCHEMA":
		name := api.SubjectVersion{Subject: key.Subject, Version: key.Version}
		// Redpanda writes several tombstones for one version.
		if _, known := s.versions[name]; !known && key.Sequence == nil {
			s.unseenVersions++
		}
		delete(s.versions, name)
	case "CONFIG":
		delete(s.configs, key.Subject)
	case "MODE":
		delete(s.modes, key.Subject)
	}
}

func (s *Snapshot) put(key recordKey, text []byte) error {
	var value struct {
		api.Schema
		api.Config
		api.ModeBody
		MD5 []byte `json:"md5"`
	}
	if err := json.Unmarshal(text, &value); err != nil {
		return fmt.Errorf("its value is invalid: %w", err)
	}
	switch key.Type {
	case "SCHEMA":
		value.Subject, value.Version = key.Subject, cmp.Or(key.Version, value.Version)
		if value.ID == nil || value.Version < 1 || value.Subject == "" {
			return errors.New("it lacks a subject, a version or an id")
		}
		if len(value.MD5) == len(value.GUID) {
			value.GUID = schema.GUID(value.MD5)
		}
		s.add(value.Schema)
	case "CONFIG":
		s.configs[key.Subject] = value.Config
	case "MODE":
		s.modes[key.Subject] = value.Mode
	case "DELETE_SUBJECT":
		s.softDelete(key.Subject, value.Version)
	case "CLEAR_SUBJECT":
		maps.DeleteFunc(s.versions, func(_ api.SubjectVersion, v api.Schema) bool {
			return v.Deleted && (v.Subject == key.Subject || contextScope(v.Subject) == key.Subject)
		})
	case "NOOP", "CONTEXT":
	default:
		return fmt.Errorf("records of the type %.40q are not imported", key.Type)
	}
	return nil
}

// softDelete marks the versions of a subject up to last, or all for 0.
func (s *Snapshot) softDelete(subject string, last int32) {
	for name, v := range s.versions {
		if name.Subject == subject && (last == 0 || name.Version <= last) {
			v.Deleted = true
			s.versions[name] = v
		}
	}
}
