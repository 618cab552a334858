package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"ottla/internal/base/charset"
	"ottla/internal/registry/api"
	"ottla/internal/registry/client"
	"ottla/internal/registry/schema"
)

// schemaFile is the flags that describe the FILE of "schema register" and "schema check".
type schemaFile struct {
	kind       string
	references []string
	normalize  bool
}

func (f *schemaFile) flag(c *cobra.Command) {
	c.Flags().StringVar(&f.kind, "type", "", "`TYPE`: avro, protobuf or json (default: by the file's name and content)")
	c.Flags().StringArrayVar(&f.references, "reference", nil, "a schema that this one uses, as "+
		"`NAME=SUBJECT[:VERSION]`, where NAME is the Avro type, the Protobuf import or the $ref; repeatable")
	c.Flags().BoolVar(&f.normalize, "normalize", false,
		"normalize the schema, so that a different order of properties or options makes no new version")
}

// run makes the RunE of a command whose arguments are SUBJECT and FILE.
func (f *schemaFile) run(
	shared *schemaFlags, verb string, send func(*cobra.Command, client.Client, api.Schema) error,
) func(*cobra.Command, []string) error {
	return func(c *cobra.Command, args []string) error {
		content, err := f.read(c, args[1])
		if err != nil {
			return err
		}
		operation := fmt.Sprintf("%s the %s schema for subject %s", verb, content.Type, cell(args[0]))
		return shared.use(c, operation, func(ctx context.Context, registry client.Client) error {
			for i, r := range content.References {
				referenced, err := registry.Version(ctx, r.Target(args[0]).Subject, r.Version)
				if err != nil {
					return fmt.Errorf("--reference %s: %w", r.Name, err)
				}
				content.References[i].Version = referenced.Version
			}
			return send(c, registry, api.Schema{Subject: args[0], Content: content})
		})
	}
}

func (f *schemaFile) read(c *cobra.Command, name string) (content api.Content, err error) {
	for _, text := range f.references {
		reference, ok := parseReference(text)
		if !ok {
			return content, usageErrorf(c, "invalid --reference %q: use NAME=SUBJECT or NAME=SUBJECT:VERSION", text)
		}
		content.References = append(content.References, reference)
	}
	content.Text, err = interruptibly(c.Context(), func() (string, error) {
		return readSchemaText(name, c.InOrStdin())
	})
	if err != nil {
		return content, fmt.Errorf("cannot read the schema from %s: %w", cell(name), err)
	}
	switch content.Type = schema.Type(strings.ToUpper(f.kind)); content.Type {
	case schema.Avro, schema.Protobuf, schema.JSON:
	case "":
		content.Type = guessSchemaType(name, content.Text)
	default:
		return content, usageErrorf(c, "invalid --type %q: use avro, protobuf or json", f.kind)
	}
	if content.Type == "" {
		return content, usageErrorf(c, "cannot tell the type of the schema in %s: give --type avro, protobuf or json",
			cell(name))
	}
	return content, nil
}

// parseReference reads NAME=SUBJECT[:VERSION]. A subject may have colons of its own.
func parseReference(text string) (api.Reference, bool) {
	name, subject, _ := strings.Cut(text, "=")
	var version versionFlag
	if colon := strings.LastIndexByte(subject, ':'); colon >= 0 && version.Set(subject[colon+1:]) == nil {
		subject = subject[:colon]
	}
	return api.Reference{Name: name, Subject: subject, Version: version.orLatest()}, name != "" && subject != ""
}

// readSchemaText returns a file as UTF-8 with line feeds, so that a schema is the same from every editor.
func readSchemaText(name string, in io.Reader) (string, error) {
	return readTextFile(name, in, schema.MaxTextBytes)
}

func readTextFile(name string, in io.Reader, maxBytes int) (string, error) {
	if name != "-" {
		file, err := os.Open(name)
		if err != nil {
			return "", err
		}
		defer file.Close()
		in = file
	}
	data, err := io.ReadAll(io.LimitReader(in, int64(maxBytes)+1))
	if err != nil {
		return "", err
	}
	text, err := charset.Decode(data, "")
	switch {
	case len(data) > maxBytes:
		return "", fmt.Errorf("it has more than %d bytes", maxBytes)
	case err != nil:
		return "", err
	case len(bytes.TrimSpace(text)) == 0:
		return "", errors.New("it is empty")
	}
	return strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(text)), nil
}

// guessSchemaType returns "" for a text that fits several types, such as {"type":"string"}, or none. The
// extension .json tells nothing, because Avro schemas often have it.
func guessSchemaType(name, text string) schema.Type {
	switch strings.ToLower(filepath.Ext(name)) {
	case ".avsc", ".avro":
		return schema.Avro
	case ".proto":
		return schema.Protobuf
	}
	// Patterns also recognize a text with a syntax error, whose place the registry then reports.
	has := func(pattern string) bool { return regexp.MustCompile(pattern).MatchString(text) }
	switch {
	case !json.Valid([]byte(text)) && has(`(?m)^\s*(syntax|edition|package|import|message|enum)\b`):
		return schema.Protobuf
	case has(`"\$schema"\s*:`):
		return schema.JSON
	case has(`^\s*["\[]|"type"\s*:\s*"(record|enum|fixed|map|int|long|float|double|bytes)"`):
		return schema.Avro
	case has(`"(properties|\$ref|\$id|oneOf|anyOf|allOf|enum)"\s*:|"type"\s*:\s*"(object|integer|number)"`):
		return schema.JSON
	}
	return ""
}
