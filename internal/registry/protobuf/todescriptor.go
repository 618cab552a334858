package protobuf

import (
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// fileDescriptor is the schema for format=serialized. Clients link it, so it has full type names, every import that
// it needs, and none that does not exist. It is called "default", as in Confluent's registry.
func (s *symbols) fileDescriptor(f *file) *descriptorpb.FileDescriptorProto {
	top := s.messageDescriptor(&f.top)
	d := &descriptorpb.FileDescriptorProto{
		Name: new("default"), Package: unlessZero(f.top.name), Syntax: unlessZero(f.syntax),
		MessageType: top.NestedType, EnumType: top.EnumType, Extension: top.Extension,
	}
	if f.edition != "" {
		d.Syntax = new("editions")
		d.Edition = new(descriptorpb.Edition(descriptorpb.Edition_value["EDITION_"+f.edition]))
	}
	index := map[string]int32{}
	for _, path := range slices.Concat(f.imports, f.public, s.missingImports(f)) {
		if _, listed := index[path]; !listed && s.fileAt(path) != nil {
			index[path] = int32(len(d.Dependency))
			d.Dependency = append(d.Dependency, s.fileAt(path).path)
		}
	}
	for _, path := range f.public {
		if i, listed := index[path]; listed {
			d.PublicDependency = append(d.PublicDependency, i)
			delete(index, path)
		}
	}
	for _, service := range f.services {
		d.Service = append(d.Service, s.serviceDescriptor(service, f.top.fullName))
	}
	s.setOptions(d, f.top.options, f.top.site())
	return d
}

func unlessZero[T comparable](v T) *T {
	var zero T
	if v == zero {
		return nil
	}
	return &v
}

// setOptions leaves out the options that a descriptor cannot hold.
func (s *symbols) setOptions(descriptor proto.Message, options []option, at site) {
	if raw, _ := s.encodeOptions(options, at); len(raw) > 0 {
		d := descriptor.ProtoReflect()
		d.Mutable(d.Descriptor().Fields().ByName("options")).Message().SetUnknown(raw)
	}
}

func (s *symbols) messageDescriptor(m *message) *descriptorpb.DescriptorProto {
	d := &descriptorpb.DescriptorProto{Name: &m.name}
	s.addFields(d, m)
	for _, f := range m.extensionFields() {
		d.Extension = append(d.Extension, s.fieldDescriptor(f, m))
	}
	for _, child := range slices.Concat(m.messages, m.implied) {
		nested := s.messageDescriptor(child)
		s.setOptions(nested, child.options, child.site())
		d.NestedType = append(d.NestedType, nested)
	}
	for _, e := range m.enums {
		d.EnumType = append(d.EnumType, s.enumDescriptor(e, m.fullName))
	}
	d.ReservedName = eachReserved(m.reserved, func(first, last int32) {
		d.ReservedRange = append(d.ReservedRange,
			&descriptorpb.DescriptorProto_ReservedRange{Start: &first, End: new(last + 1)})
	})
	for _, r := range m.extensions {
		for _, n := range r.spans {
			e := &descriptorpb.DescriptorProto_ExtensionRange{Start: new(int32(n.first)), End: new(int32(n.last + 1))}
			s.setOptions(e, r.options, site{m.fullName, "ExtensionRange"})
			d.ExtensionRange = append(d.ExtensionRange, e)
		}
	}
	return d
}

// eachReserved visits the reserved ranges and returns the reserved names.
func eachReserved(statements []*ranges, visit func(first, last int32)) (names []string) {
	for _, r := range statements {
		for _, s := range r.spans {
			if s.name != "" {
				names = append(names, s.name)
			} else {
				visit(int32(s.first), int32(s.last))
			}
		}
	}
	return names
}

func (s *symbols) addFields(d *descriptorpb.DescriptorProto, m *message) {
	var current *oneof
	taken := map[string]bool{}
	for _, f := range m.allFields() {
		if f.oneof != current {
			current, taken[f.oneof.name] = f.oneof, true
			o := &descriptorpb.OneofDescriptorProto{Name: &current.name}
			s.setOptions(o, current.options, site{m.fullName, "Oneof"})
			d.OneofDecl = append(d.OneofDecl, o)
		}
		fd := s.fieldDescriptor(f, m)
		if current != nil {
			fd.OneofIndex = new(int32(len(d.OneofDecl) - 1))
		}
		d.Field, taken[f.name] = append(d.Field, fd), true
	}
	// An optional field of proto3 has a oneof of its own, after the written ones.
	for _, fd := range d.Field {
		if fd.GetProto3Optional() {
			name := "_" + fd.GetName()
			for taken[name] {
				name = "X" + strconv.Itoa(len(d.OneofDecl)) + name
			}
			fd.OneofIndex = new(int32(len(d.OneofDecl)))
			d.OneofDecl = append(d.OneofDecl, &descriptorpb.OneofDescriptorProto{Name: &name})
		}
	}
}

func (s *symbols) fieldDescriptor(f *field, parent *message) *descriptorpb.FieldDescriptorProto {
	d := &descriptorpb.FieldDescriptorProto{
		Name:           &f.name,
		Number:         new(int32(f.number)),
		Label:          new(descriptorpb.FieldDescriptorProto_LABEL_OPTIONAL),
		Type:           new(descriptorpb.FieldDescriptorProto_Type(f.kind)),
		Proto3Optional: unlessZero(f.label == "optional" && parent.file.syntax == "proto3"),
	}
	if f.isRepeated() {
		*d.Label = descriptorpb.FieldDescriptorProto_LABEL_REPEATED
	} else if f.label == "required" {
		*d.Label = descriptorpb.FieldDescriptorProto_LABEL_REQUIRED
	}
	if f.isGroup() {
		*d.Type = descriptorpb.FieldDescriptorProto_TYPE_GROUP
	}
	if f.kind == protoreflect.MessageKind || f.kind == protoreflect.EnumKind {
		d.TypeName = new(f.qualified())
	}
	if f.extend != nil {
		d.Extendee = new(f.extend.qualified())
	}
	if f.jsonName != nil {
		d.JsonName = &f.jsonName.text
	}
	if f.defaultValue != nil && parent.file.syntax != "proto3" {
		if d.DefaultValue = new(plainDefault(f).text); f.kind == protoreflect.BytesKind {
			*d.DefaultValue = escape(*d.DefaultValue)
		}
	}
	s.setOptions(d, f.options, site{parent.fullName, "Field"})
	return d
}

func (s *symbols) enumDescriptor(e *enum, scope string) *descriptorpb.EnumDescriptorProto {
	d := &descriptorpb.EnumDescriptorProto{Name: &e.name}
	s.setOptions(d, e.options, site{scope, "Enum"})
	for _, c := range e.constants {
		v := &descriptorpb.EnumValueDescriptorProto{Name: &c.name, Number: new(int32(c.number))}
		s.setOptions(v, c.options, site{scope, "EnumValue"})
		d.Value = append(d.Value, v)
	}
	// Normalizing puts negative constants first, but clients refuse a proto3 enum that does not start with zero.
	zero := slices.IndexFunc(e.constants, func(c *constant) bool { return c.number == 0 })
	if zero > 0 && e.file.syntax == "proto3" {
		d.Value = slices.Concat(d.Value[zero:], d.Value[:zero])
	}
	d.ReservedName = eachReserved(e.reserved, func(first, last int32) {
		d.ReservedRange = append(d.ReservedRange,
			&descriptorpb.EnumDescriptorProto_EnumReservedRange{Start: &first, End: &last})
	})
	return d
}

func (s *symbols) serviceDescriptor(service *service, scope string) *descriptorpb.ServiceDescriptorProto {
	d := &descriptorpb.ServiceDescriptorProto{Name: &service.name}
	s.setOptions(d, service.options, site{scope, "Service"})
	for _, m := range service.methods {
		md := &descriptorpb.MethodDescriptorProto{
			Name: &m.name, InputType: new(m.input.qualified()), OutputType: new(m.output.qualified()),
			ClientStreaming: unlessZero(m.streamsInput), ServerStreaming: unlessZero(m.streamsOutput),
		}
		s.setOptions(md, m.options, site{scope, "Method"})
		d.Method = append(d.Method, md)
	}
	return d
}
