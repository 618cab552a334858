package store

// This file has the format of the topic's records, which belongs to level 7 of ottla.metadata. Keys and
// values are JSON, and a null value deletes.
//
//	type     name     number   value
//	schema   context  id       Schema
//	version  subject  version  versionValue
//	config   subject           api.Config
//	mode     subject           api.ModeBody
//	context  context           Context
//	floor                      idFloor

import (
	"encoding/json"
	"fmt"

	"ottla/group/runtime"
	"ottla/internal/registry/api"
)

const (
	schemaType  = "schema"
	versionType = "version"
	configType  = "config"
	modeType    = "mode"
	contextType = "context"
	floorType   = "floor"
)

type key struct {
	Type   string `json:"type"`
	Name   string `json:"name,omitempty"`
	Number int32  `json:"number,omitempty"`
}

type versionValue struct {
	ID          int32 `json:"id"`
	TimestampMs int64 `json:"ts"`
	Deleted     bool  `json:"deleted,omitempty"`
}

// Change is one record. The changes of a request are committed together.
type Change struct {
	key   key
	value any // a pointer, or nil to delete
}

// PutSchema adds a schema. It must precede the versions that have it.
func PutSchema(s *Schema) Change { return Change{key{schemaType, s.Context, s.ID}, s} }

// DeleteSchema removes a schema that no version has. A PutContext must precede it, to keep the last id.
func DeleteSchema(s *Schema) Change { return Change{key: PutSchema(s).key} }

// PutVersion adds or replaces a version.
func PutVersion(v Version) Change {
	return Change{key{versionType, v.Subject, v.Version}, &versionValue{v.Schema.ID, v.TimestampMs, v.Deleted}}
}

// DeleteVersion removes a version permanently.
func DeleteVersion(v *Version) Change { return Change{key: PutVersion(*v).key} }

// PutConfig sets the config of a subject or context.
func PutConfig(subject string, c api.Config) Change { return Change{DeleteConfig(subject).key, &c} }

// DeleteConfig undoes PutConfig.
func DeleteConfig(subject string) Change { return Change{key: key{Type: configType, Name: subject}} }

// PutMode sets the mode of a subject or context.
func PutMode(subject string, m api.Mode) Change {
	return Change{DeleteMode(subject).key, &api.ModeBody{Mode: m}}
}

// DeleteMode undoes PutMode.
func DeleteMode(subject string) Change { return Change{key: key{Type: modeType, Name: subject}} }

// PutContext records a context.
func PutContext(name string, c Context) Change { return Change{key{Type: contextType, Name: name}, &c} }

func (c Change) encode() (r runtime.Record, err error) {
	if r.Key, err = json.Marshal(c.key); err == nil && c.value != nil {
		r.Value, err = json.Marshal(c.value)
	}
	return r, err
}

// decode names no subject in its errors, because health shows them to users without a right to the subject.
func decode(r runtime.Record) (c Change, err error) {
	if err := json.Unmarshal(r.Key, &c.key); err != nil {
		return c, fmt.Errorf("invalid key of a schema registry record: %w", err)
	}
	deletable := true
	switch c.key.Type {
	case schemaType:
		c.value = &Schema{Context: c.key.Name, ID: c.key.Number}
	case versionType:
		c.value = &versionValue{}
	case configType:
		c.value = &api.Config{}
	case modeType:
		c.value = &api.ModeBody{}
	case contextType:
		c.value, deletable = &Context{}, false
	case floorType:
		c.value, deletable = &idFloor{}, false
	default:
		return c, fmt.Errorf("a schema registry record has the unknown type %.40q", c.key.Type)
	}
	if r.Value == nil && deletable {
		c.value = nil
	} else if err := json.Unmarshal(r.Value, c.value); err != nil {
		return c, fmt.Errorf("invalid value of a schema registry record of the type %s: %w", c.key.Type, err)
	}
	return c, nil
}
