package protobuf

import (
	"encoding/base64"
	"fmt"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"

	"ottla/internal/registry/schema"
)

// decodeBase64 takes either alphabet, with or without padding.
func decodeBase64(text string) ([]byte, error) {
	encoding := base64.RawStdEncoding
	if strings.ContainsAny(text, "-_") {
		encoding = base64.RawURLEncoding
	}
	return encoding.DecodeString(strings.TrimRight(text, "="))
}

func parseDescriptor(b []byte) (*file, error) {
	var d descriptorpb.FileDescriptorProto
	options := proto.UnmarshalOptions{RecursionLimit: schema.MaxDepth + 3, Resolver: new(protoregistry.Types)}
	if err := options.Unmarshal(b, &d); err != nil {
		return nil, fmt.Errorf("line 1, column 1: neither .proto text nor a FileDescriptorProto in base64: %w", err)
	}
	return fromDescriptor(&d)
}

type descriptorReader struct {
	mistakes
	file *file
}

func fromDescriptor(d *descriptorpb.FileDescriptorProto) (*file, error) {
	f := &file{syntax: d.GetSyntax()}
	if f.syntax == "editions" {
		f.syntax, f.edition = "", strings.TrimPrefix(d.GetEdition().String(), "EDITION_")
	}
	public := map[int]bool{}
	for _, i := range d.PublicDependency {
		public[int(i)] = true
	}
	for i, path := range d.Dependency {
		if public[i] {
			f.public = append(f.public, path)
		} else {
			f.imports = append(f.imports, path)
		}
	}
	r := descriptorReader{file: f}
	f.top.name, f.top.rawOptions = d.GetPackage(), r.options(d.Options)
	if f.top.name != "" {
		r.checkFullName(f.top.name)
	}
	r.members(&f.top, &descriptorpb.DescriptorProto{
		NestedType: d.MessageType, EnumType: d.EnumType, Extension: d.Extension,
	})
	for _, s := range d.Service {
		f.services = append(f.services, r.service(s))
	}
	return f, r.err
}

func (r *descriptorReader) options(options proto.Message) []byte {
	b, err := proto.Marshal(options)
	if err != nil {
		r.fail(0, "the descriptor has invalid options: %w", err)
	}
	return b
}

func (r *descriptorReader) declared(name string, options proto.Message) declaration {
	if !protoreflect.Name(name).IsValid() {
		r.fail(0, "the descriptor declares the invalid name %.100q", name)
	}
	return declaration{name: name, rawOptions: r.options(options)}
}

func (r *descriptorReader) checkFullName(name string) {
	if !protoreflect.FullName(name).IsValid() {
		r.fail(0, "the descriptor has the invalid type or package %.100q", name)
	}
}

func (r *descriptorReader) typeNamed(name string) typeRef {
	r.checkFullName(strings.TrimPrefix(name, "."))
	return typeRef{typeName: name}
}

func (r *descriptorReader) members(m *message, d *descriptorpb.DescriptorProto) {
	if r.err != nil {
		return
	}
	var nested []*message
	unclaimed := map[string]*message{} // a group takes its body out
	for _, n := range d.NestedType {
		child := &message{declaration: r.declared(n.GetName(), n.Options)}
		r.members(child, n)
		nested, unclaimed[child.name] = append(nested, child), child
	}
	r.fields(m, d, unclaimed)
	for _, same := range groupBy(d.Extension, (*descriptorpb.FieldDescriptorProto).GetExtendee) {
		e := &extend{typeRef: r.typeNamed(same[0].GetExtendee())}
		for _, f := range same {
			e.fields = append(e.fields, r.field(f, unclaimed))
		}
		m.extends = append(m.extends, e)
	}
	for _, child := range nested {
		if unclaimed[child.name] != nil {
			m.messages = append(m.messages, child)
		}
	}
	for _, e := range d.EnumType {
		m.enums = append(m.enums, r.enum(e))
	}
	for _, s := range d.ReservedRange {
		m.reserved = append(m.reserved, oneRange(s.GetStart(), s.GetEnd()-1))
	}
	m.reserved = append(m.reserved, reservedNames(d.ReservedName)...)
	for _, s := range d.ExtensionRange {
		statement := oneRange(s.GetStart(), s.GetEnd()-1)
		statement.rawOptions = r.options(s.Options)
		m.extensions = append(m.extensions, statement)
	}
}

func (r *descriptorReader) fields(m *message, d *descriptorpb.DescriptorProto, unclaimed map[string]*message) {
	var oneofs []*oneof
	for _, o := range d.OneofDecl {
		oneofs = append(oneofs, &oneof{declaration: r.declared(o.GetName(), o.Options)})
	}
	for _, fd := range d.Field {
		switch f, i := r.field(fd, unclaimed), int(fd.GetOneofIndex()); {
		case fd.OneofIndex == nil || fd.GetProto3Optional():
			m.fields = append(m.fields, f)
		case i < 0 || i >= len(oneofs):
			r.fail(0, "the field %.100s.%.100s is in oneof %d, which does not exist", m.name, f.name, i)
		default:
			f.label, f.oneof = "", oneofs[i]
			f.oneof.fields = append(f.oneof.fields, f)
		}
	}
	for _, o := range oneofs {
		if len(o.fields) > 0 {
			m.oneofs = append(m.oneofs, o)
		}
	}
}

func (r *descriptorReader) field(d *descriptorpb.FieldDescriptorProto, unclaimed map[string]*message) *field {
	f := &field{declaration: r.declared(d.GetName(), d.Options), number: int64(d.GetNumber())}
	kind, label := protoreflect.Kind(d.GetType()), protoreflect.Cardinality(d.GetLabel())
	if label == protoreflect.Repeated || r.file.isProto2() || d.GetProto3Optional() {
		f.label = label.String()
	}
	if f.typeName = kind.String(); d.GetTypeName() != "" {
		f.typeRef = r.typeNamed(d.GetTypeName())
	}
	if kind == protoreflect.GroupKind && r.file.edition == "" {
		name := string(protoreflect.FullName(f.typeName).Name())
		if f.body = unclaimed[name]; f.body == nil {
			r.fail(0, "the group %.100s has no message of its own beside it", f.name)
		}
		delete(unclaimed, name)
	}
	// protobufjs cannot parse a group with options, so a group keeps only a JSON name that was chosen.
	if d.JsonName != nil && (!f.isGroup() || d.GetJsonName() != camelCase(f.name)) {
		f.jsonName = &value{shape: stringShape, text: d.GetJsonName()}
	}
	if d.DefaultValue != nil && r.file.syntax != "proto3" {
		f.defaultValue = r.defaultValue(f.name, kind, d.GetDefaultValue())
	}
	return f
}

func (r *descriptorReader) defaultValue(name string, kind protoreflect.Kind, text string) *value {
	v := &value{shape: stringShape, text: text}
	var err error
	switch {
	case kind == protoreflect.StringKind:
	case kind == protoreflect.BytesKind:
		v.text, err = strconv.Unquote(`"` + strings.NewReplacer(`\\`, `\\`, `\'`, `'`).Replace(text) + `"`)
	case protoreflect.Name(text).IsValid():
		v.shape = wordShape
	default:
		if v.shape = numberShape; parseInteger(text) == "" {
			_, err = strconv.ParseFloat(text, 64)
		}
	}
	if err != nil {
		r.fail(0, "the field %.100s has the invalid default %.40q", name, text)
	}
	return v
}

func oneRange(first, last int32) *ranges {
	return &ranges{spans: []span{{first: int64(first), last: int64(last)}}}
}

func reservedNames(names []string) (statements []*ranges) {
	for _, name := range names {
		statements = append(statements, &ranges{spans: []span{{name: name}}})
	}
	return statements
}

func (r *descriptorReader) enum(d *descriptorpb.EnumDescriptorProto) *enum {
	e := &enum{declaration: r.declared(d.GetName(), d.Options)}
	for _, v := range d.Value {
		e.constants = append(e.constants, &constant{r.declared(v.GetName(), v.Options), int64(v.GetNumber())})
	}
	for _, s := range d.ReservedRange {
		e.reserved = append(e.reserved, oneRange(s.GetStart(), s.GetEnd()))
	}
	e.reserved = append(e.reserved, reservedNames(d.ReservedName)...)
	return e
}

func (r *descriptorReader) service(d *descriptorpb.ServiceDescriptorProto) *service {
	s := &service{declaration: r.declared(d.GetName(), d.Options)}
	for _, m := range d.Method {
		s.methods = append(s.methods, &method{
			declaration:   r.declared(m.GetName(), m.Options),
			input:         r.typeNamed(m.GetInputType()),
			output:        r.typeNamed(m.GetOutputType()),
			streamsInput:  m.GetClientStreaming(),
			streamsOutput: m.GetServerStreaming(),
		})
	}
	return s
}
