package rest

import (
	"fmt"
	"slices"
	"strings"

	"ottla/internal/registry/api"
	"ottla/internal/registry/schema"
	"ottla/internal/registry/store"
	"ottla/protocol"
)

func (c *Call) testCompatibility() (any, error) {
	subject, versions, err := c.testedVersions()
	if err != nil {
		return nil, err
	}
	request, err := c.decodeSchema()
	if err != nil {
		return nil, err
	}
	var messages []string
	s, err := c.prepareNew(subject, c.completeContract(subject, request.Content))
	if err == nil {
		messages, err = c.incompatibilities(subject, s, versions)
	}
	if !c.flag("verbose") {
		return api.Verdict{Compatible: len(messages) == 0}, err
	}
	if api.CodeOf(err) == api.InvalidSchema {
		messages, err = []string{err.Error()}, nil
	}
	return api.Verdict{Compatible: len(messages) == 0, Messages: append([]string{}, messages...)}, err
}

// testedVersions returns the version that the path names, or else all of the subject.
func (c *Call) testedVersions() (subject string, _ []*store.Version, err error) {
	if _, named := c.params["version"]; !named {
		subject, err = c.subject(protocol.OpDescribe)
		return subject, c.versions(subject, false), err
	}
	name, err := c.subjectVersion(protocol.OpDescribe)
	if err != nil {
		return "", nil, err
	}
	if v := c.state.Version(name); v != nil && !v.Deleted {
		return name.Subject, []*store.Version{v}, nil
	}
	if name.Version != api.Latest {
		err = versionNotFound(name.Version)
	}
	return name.Subject, nil, err
}

// incompatibilities says why s may not follow the versions, which are in ascending order. It stops at the
// newest version that is in the way.
func (c *Call) incompatibilities(subject string, s candidate, versions []*store.Version) (messages []string, _ error) {
	config := c.configOf(subject)
	if isTrue(config.ValidateFields) {
		messages = checkReservedFields(s, versions)
	}
	direction, transitive := strings.CutSuffix(string(config.Level), "_TRANSITIVE")
	for _, v := range slices.Backward(versions) {
		group := config.CompatibilityGroup
		if group != "" && v.Schema.Metadata.Property(group) != s.Metadata.Property(group) {
			continue
		}
		found, err := c.compare(s, v, direction, config.CompatibilityPolicy == lenientPolicy)
		if err != nil {
			return nil, err
		}
		if len(found) > 0 {
			messages = append(messages, found...)
			messages = append(messages, fmt.Sprintf("{oldSchemaVersion: %d}", v.Version), oldSchemaMessage(v))
		}
		if len(found) > 0 || !transitive {
			break
		}
	}
	if len(messages) > 0 {
		messages = append(messages, fmt.Sprintf("{validateFields: '%t', compatibility: '%s'}",
			isTrue(config.ValidateFields), config.Level))
	}
	return messages, nil
}

func oldSchemaMessage(v *store.Version) string {
	const maxBytes = 10 << 10
	if text := v.Schema.Text; len(text) > maxBytes {
		return "{oldSchema: <truncated> '" + strings.ToValidUTF8(text[:maxBytes], "") + "...'}"
	}
	return "{oldSchema: '" + v.Schema.Text + "'}"
}

// compare checks s against one version. direction is NONE, BACKWARD, FORWARD or FULL.
func (c *Call) compare(s candidate, v *store.Version, direction string, lenient bool) (messages []string, _ error) {
	if direction == "NONE" {
		return nil, nil
	}
	if s.Type != v.Schema.Type {
		detail := fmt.Sprintf("The new schema is of type %s, and the old schema of type %s", s.Type, v.Schema.Type)
		return []string{api.DifferenceMessage(schema.Difference{Kind: "SCHEMA_TYPE_CHANGED", Detail: detail})}, nil
	}
	old, err := c.parse(v.Subject, v.Schema.Content, false)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", v.SubjectVersion, err)
	}
	for _, check := range []struct {
		direction              string
		reader, writer         parsed
		readerName, writerName string
	}{
		{"BACKWARD", s.parsed, old, "new schema", "old schema"},
		{"FORWARD", old, s.parsed, "old schema", "new schema"},
	} {
		if direction != check.direction && direction != "FULL" {
			continue
		}
		differences, err := c.canRead(check.reader, check.writer, lenient)
		if err != nil {
			return nil, err
		}
		names := strings.NewReplacer("reader's schema", check.readerName, "writer's schema", check.writerName)
		for _, d := range differences {
			d.Detail = names.Replace(d.Detail)
			messages = append(messages, api.DifferenceMessage(d))
		}
	}
	return messages, nil
}

// comparison identifies a call of canRead.
type comparison struct {
	reader, writer sourceHash
	lenient        bool
}

func (c *Call) canRead(reader, writer parsed, lenient bool) ([]schema.Difference, error) {
	key := comparison{reader.source, writer.source, lenient}
	if differences, known := c.differences[key]; known {
		return differences, nil
	}
	check := reader.CanRead
	if lenient {
		check = reader.CanReadLeniently
	}
	differences, err := work(c, func() ([]schema.Difference, error) { return check(writer.Schema) })
	if err != nil {
		return nil, err
	}
	if c.differences == nil {
		c.differences = map[comparison][]schema.Difference{}
	}
	c.differences[key] = differences
	return differences, nil
}

// checkReservedFields refuses a schema that uses a reserved name, or that no longer reserves one.
func checkReservedFields(s candidate, versions []*store.Version) (messages []string) {
	reserved := reservedFields(s.Metadata)
	if len(versions) > 0 {
		for _, name := range reservedFields(versions[len(versions)-1].Schema.Metadata) {
			if _, kept := slices.BinarySearch(reserved, name); !kept {
				messages = append(messages, fmt.Sprintf("The new schema no longer reserves the field %s.", name))
			}
		}
	}
	for _, name := range s.parsed.Fields() {
		if _, found := slices.BinarySearch(reserved, name); found {
			messages = append(messages, fmt.Sprintf("The new schema has the reserved field %s.", name))
		}
	}
	return messages
}
