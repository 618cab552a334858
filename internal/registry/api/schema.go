// Package api has the bodies and errors of the schema registry's REST API, which is Confluent's.
package api

import (
	"crypto/md5"
	"encoding/binary"
	"fmt"
	"strings"

	"ottla/internal/registry/schema"
)

// Latest stands for the newest version of a subject that is not deleted.
const Latest = -1

// Content is what a schema id stands for.
type Content struct {
	Type       schema.Type `json:"schemaType,omitempty"` // empty means Avro
	References []Reference `json:"references,omitempty"`
	Metadata   *Metadata   `json:"metadata,omitempty"`
	RuleSet    *RuleSet    `json:"ruleSet,omitempty"`
	Text       string      `json:"schema"`
}

// Schema is a version of a subject, or a request to register or look up one.
type Schema struct {
	Subject string `json:"subject,omitempty"`
	Version int32  `json:"version,omitempty"`
	// ID and GUID are set in a request only to import a schema. Some registries have given out the id 0.
	ID   *int32      `json:"id,omitempty"`
	GUID schema.GUID `json:"guid,omitzero"`
	Content
	TimestampMs int64    `json:"ts,omitempty"`
	Deleted     bool     `json:"deleted"`
	MaxID       int32    `json:"maxId,omitempty"`
	Aliases     []string `json:"aliases,omitempty"`
}

// Reference makes a version of another subject known to a schema under a name.
type Reference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Version int32  `json:"version"`
}

// Target returns the version that a reference means in a schema under the subject from.
func (r Reference) Target(from string) SubjectVersion {
	return SubjectVersion{InContextOf(from, r.Subject), r.Version}
}

// SubjectVersion names a version.
type SubjectVersion struct {
	Subject string `json:"subject"`
	Version int32  `json:"version"`
}

func (v SubjectVersion) String() string {
	return fmt.Sprintf("version %d of subject '%s'", v.Version, v.Subject)
}

// Verdict is the result of a compatibility check.
type Verdict struct {
	Compatible bool     `json:"is_compatible"`
	Messages   []string `json:"messages,omitzero"` // only with verbose=true
}

// ComputeGUID returns the GUID that Confluent's registry gives to the same content: the MD5 of its parts.
func (c Content) ComputeGUID() schema.GUID {
	b := []byte(c.Text)
	for _, r := range c.References {
		b = binary.BigEndian.AppendUint32(append(b, r.Name+r.Subject...), uint32(r.Version))
	}
	return md5.Sum(c.RuleSet.appendHashed(c.Metadata.appendHashed(b)))
}

// DifferenceMessage returns an element of Verdict.Messages, in the form that Confluent's registry has.
func DifferenceMessage(d schema.Difference) string {
	if d.Path != "" {
		d.Detail = fmt.Sprintf("%s (at path '%s')", strings.TrimSuffix(d.Detail, "."), d.Path)
	}
	if d.Field != "" {
		d.Detail = fmt.Sprintf("Field '%.300s': %s", d.Field, d.Detail)
	}
	return fmt.Sprintf("{errorType:'%s', description:'%s'}", d.Kind, d.Detail)
}
