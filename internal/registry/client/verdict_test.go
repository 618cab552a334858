package client

import (
	"strings"
	"testing"

	"ottla/internal/registry/api"
	"ottla/internal/registry/format"
	"ottla/internal/registry/schema"
)

func TestAnIncompatibleChangeNamesItsField(t *testing.T) {
	for _, c := range []struct {
		format                     schema.Type
		text, old, new, want, path string
	}{
		{
			schema.Avro, `{"type":"record","name":"A","fields":[{"name":"to","type":
				{"type":"record","name":"B","fields":[{"name":"zip","type":"TYPE"}]}}]}`,
			"int", "string", "Field 'to.zip': ", "/fields/0/type/fields/0/type",
		},
		{
			schema.Avro, `{"type":"record","name":"A","fields":[{"name":"to","type":
				["null",{"type":"record","name":"B","fields":[{"name":"zip","type":"TYPE"}]}]}]}`,
			"int", "string", "Field 'to.zip': ", "/fields/0/type/1",
		},
		{
			schema.Protobuf, `syntax = "proto3"; message To { TYPE zip = 4; }`,
			"int32", "string", "Field 'To.zip': ", "#/To/4",
		},
		{
			schema.JSON, `{"type":"object","properties":{"to":{"type":"object","properties":{"zip":{"type":"TYPE"}}}}}`,
			"integer", "string", "Field 'to.zip': ", "#/properties/to/properties/zip",
		},
	} {
		parse := func(fieldType string) schema.Schema {
			s, err := format.Parse(schema.Source{Type: c.format, Text: strings.Replace(c.text, "TYPE", fieldType, 1)})
			if err != nil {
				t.Fatal(err)
			}
			return s
		}
		differences, err := parse(c.new).CanRead(parse(c.old))
		if err != nil || len(differences) != 1 {
			t.Fatal(differences, err)
		}
		message := api.DifferenceMessage(differences[0])
		sentence := Sentences([]string{message})[0]
		keepsPath := c.format == schema.JSON // whose paths have names and keywords
		if !strings.Contains(message, c.path) || !strings.HasPrefix(sentence, c.want) ||
			strings.Contains(sentence, c.path) != keepsPath {
			t.Errorf("%s\n%s", message, sentence)
		}
	}
}
