package main

import (
	"errors"
	"slices"

	"google.golang.org/protobuf/proto"

	"ottla/controller/kraft"
	"ottla/controller/record"
	"ottla/protocol/config"
)

// listOffsets maps the keys of the records in ottla's metadata log and snapshots to the position of
// the list of metadata records in their value. See controller/raftlog/FORMAT.md.
var listOffsets = map[string]int{
	"\x00\x00\x03\xea": 17, // a log entry, after its proposal header
	"\x00\x00\x03\xf3": 0,  // a chunk of a snapshot
}

// withoutSecrets returns a record's value for printing: credentials and sensitive configs in
// the metadata of ottla or Kafka are replaced by asterisks. It goes by the record's content, because
// a copied file may have any path.
func withoutSecrets(key, value []byte) []byte {
	if key == nil {
		return kraft.HideSecrets(value)
	}
	at, isMetadata := listOffsets[string(key)]
	if !isMetadata || len(value) <= at {
		return value
	}
	var records []*record.Record
	found := false
	err := record.Each(value[at:], func(r *record.Record) {
		r = proto.CloneOf(r)
		found = hideSecrets(r) || found
		records = append(records, r)
	})
	switch {
	case errors.Is(err, record.ErrNewer) && value[at] == record.FormatVersion, err != nil && found:
		return []byte(config.Hidden) // metadata that this version cannot read to its end
	case err != nil || !found:
		return value
	}
	return slices.Concat(value[:at], record.Encode(records))
}

// hideSecrets overwrites the secrets in r, and reports whether it had any.
func hideSecrets(r *record.Record) bool {
	if c := r.GetScramCredential(); c != nil {
		hidden := []byte(config.Hidden)
		c.Salt, c.StoredKey, c.ServerKey = hidden, hidden, hidden
		return true
	}
	if k := r.GetAccessKey(); k != nil {
		k.Secret = config.Hidden
		return true
	}
	if p := r.GetMirrorProperty(); p != nil && p.Value != nil {
		p.Value = new(config.Hidden)
		return true
	}
	if c := r.GetConfig(); c != nil && c.Value != nil && config.MayBeSecret(config.Scope(c.ResourceType), c.Name) {
		c.Value = new(config.Hidden)
		return true
	}
	return false
}
