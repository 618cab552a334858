package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/registry/client"
	"ottla/internal/registry/serde"
)

// encodeFlags is the schemas with which produce encodes JSON.
type encodeFlags struct {
	registry   registryFlags
	key, value schemaChoice
}

// schemaChoice is the flags --NAME, --NAME-version and --NAME-message.
type schemaChoice struct {
	name, subject, message string
	version                versionFlag
	encoder                *serde.Encoder // nil without a subject
}

func (f *encodeFlags) flag(c *cobra.Command) {
	f.registry.flag(c.Flags())
	f.value.flag(c, "schema", "value")
	f.key.flag(c, "key-schema", "key")
}

func (s *schemaChoice) flag(c *cobra.Command, name, part string) {
	s.name = name
	c.Flags().StringVar(&s.subject, name, "", "read each "+part+" as JSON, and encode it with the schema of `SUBJECT`")
	c.Flags().Var(&s.version, name+"-version", "`VERSION` of --"+name+" (default: the latest)")
	c.Flags().StringVar(&s.message, name+"-message", "", "Protobuf `MESSAGE` of --"+name+" (default: the first)")
}

// loadSchemas checks the schema flags, and fetches the schemas that they name.
func (f *produceFlags) loadSchemas(c *cobra.Command) error {
	e := &f.schemas
	for _, s := range []*schemaChoice{&e.key, &e.value} {
		if s.subject == "" && (s.version != 0 || s.message != "") {
			return usageErrorf(c, "--%s-version and --%[1]s-message need --%[1]s", s.name)
		}
	}
	switch unused := e.key.subject == "" && e.value.subject == ""; {
	case unused && e.registry.given():
		return usageErrorf(c, "--registry needs --schema or --key-schema")
	case unused:
		return nil
	case e.key.subject != "" && f.key == "" && f.keySeparator == "":
		return usageErrorf(c, "--key-schema needs --key or --key-separator")
	}
	registry, done, err := e.registry.connect(c.Context(), &f.to)
	if err != nil {
		return err
	}
	defer done()
	return errors.Join(e.key.load(c.Context(), registry), e.value.load(c.Context(), registry))
}

func (s *schemaChoice) load(ctx context.Context, registry client.Client) (err error) {
	if s.subject != "" {
		s.encoder, err = serde.NewEncoder(ctx, registry, s.subject, s.version.orLatest(), s.message)
	}
	return cannotInRegistry("use --"+s.name+" "+cell(s.subject), err)
}

// skips reports whether a line is a blank one between JSON documents, and not a tombstone for --key.
func (f *produceFlags) skips(line []byte) bool {
	hasDocuments := f.schemas.value.encoder != nil || f.readsJSON()
	return hasDocuments && len(bytes.TrimSpace(line)) == 0 && (!f.tombstone || f.key == "")
}

// encode replaces the JSON in the record of a line.
func (f *encodeFlags) encode(r *kgo.Record, line int64) (err error) {
	if f.key.encoder != nil && r.Key != nil {
		if r.Key, err = encodeKey(f.key.encoder, r.Key); err != nil {
			return f.key.mismatch("key", line, err)
		}
	}
	if f.value.encoder != nil && r.Value != nil {
		document := r.Value
		if r.Value, err = f.value.encoder.Encode(document); err != nil {
			return cmp.Or(checkValueSyntax(document, line), f.value.mismatch("value", line, err))
		}
	}
	return nil
}

// checkValueSyntax explains a value that no schema could take.
func checkValueSyntax(document []byte, line int64) error {
	if len(document) == 0 {
		return fmt.Errorf("line %d: the value is empty; --tombstone sends that as null", line)
	}
	if syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(document, new(json.RawMessage))); ok {
		return fmt.Errorf("line %d: the value is not JSON at its byte %d: %w; each line must be one whole document, "+
			`as "jq -c" writes them`, line, syntax.Offset, syntax)
	}
	return nil
}

// encodeKey also takes a string without its quotes, as keys are usually written.
func encodeKey(encoder *serde.Encoder, key []byte) ([]byte, error) {
	encoded, err := encoder.Encode(key)
	if err != nil && utf8.Valid(key) && (len(key) == 0 || key[0] != '"' && key[0] != '{') {
		quoted, _ := json.Marshal(string(key)) // cannot fail for a string
		if encoded, err := encoder.Encode(quoted); err == nil {
			return encoded, nil
		}
	}
	return encoded, err
}

// mismatch does not wrap cause, which may be an io.EOF that would pass for the end of the input.
func (s *schemaChoice) mismatch(part string, line int64, cause error) error {
	return fmt.Errorf("line %d: the %s does not fit version %d of subject %s: %s",
		line, part, s.encoder.Schema.Version, cell(s.subject), cause)
}

// refusalText explains INVALID_RECORD, because franz-go drops the reason that the broker gives.
func refusalText(topic string, err error) string {
	if !errors.Is(err, kerr.InvalidRecord) {
		return ""
	}
	return fmt.Sprintf("the broker refused a record: a topic that validates schemas needs --schema %s-value or "+
		"--key-schema %[1]s-key, a compacted topic needs keys, and one that was just repartitioned needs each key in "+
		"its new partition, where \"ottla topic copy --partitioner\" puts it", topic)
}
