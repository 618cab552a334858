package protobuf

import (
	"slices"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// features are the settings of editions that affect records. proto2 and proto3 are two sets of defaults.
type features struct {
	required, implicit, packed, checkUTF8, delimited bool
}

func defaultFeatures(f *file) features {
	return features{implicit: f.syntax == "proto3", packed: !f.isProto2(), checkUTF8: !f.isProto2()}
}

func (s features) with(options []option) features {
	for _, o := range options {
		switch o.path[0] {
		case "packed":
			s.packed = o.value.text == "true"
		case "features":
			for _, feature := range o.nested().items {
				s.set(feature.key, feature.text)
			}
		}
	}
	return s
}

func (s *features) set(name, choice string) {
	switch name {
	case "field_presence":
		s.required, s.implicit = choice == "LEGACY_REQUIRED", choice == "IMPLICIT"
	case "repeated_field_encoding":
		s.packed = choice == "PACKED"
	case "utf8_validation":
		s.checkUTF8 = choice == "VERIFY"
	case "message_encoding":
		s.delimited = choice == "DELIMITED"
	}
}

// applyFeatures decides how each field in m is encoded.
func applyFeatures(m *message, inherited features) {
	inherited = inherited.with(m.options)
	for _, child := range m.messages {
		if child.mapEntry = isMapEntry(child); !child.mapEntry {
			m.ordinary = append(m.ordinary, child)
		}
		applyFeatures(child, inherited)
	}
	for _, f := range append(m.allFields(), m.extensionFields()...) {
		s := inherited.with(f.options)
		isMessage := f.kind == protoreflect.MessageKind
		plain := f.label == "" && f.oneof == nil && f.extend == nil && !f.isMap() && !m.mapEntry
		f.required = f.label == "required" || s.required && plain
		f.implicit = s.implicit && plain && !isMessage
		f.packed = s.packed && f.isPackable()
		f.delimited = f.isGroup() || s.delimited && isMessage && !f.isMap() && !m.mapEntry
		f.checkUTF8 = s.checkUTF8 && f.kind == protoreflect.StringKind
		if f.body != nil {
			applyFeatures(f.body, s)
		}
	}
	for _, f := range m.numbered {
		if f.required {
			m.required = append(m.required, f)
		} else if f.implicit {
			m.implicit = append(m.implicit, f)
		}
	}
}

// isMapEntry recognizes a written-out map entry, as the text of a descriptor has them.
func isMapEntry(m *message) bool {
	key, item := m.field(1), m.field(2)
	if len(m.numbered) != 2 || key == nil || item == nil || key.isRepeated() || item.isRepeated() {
		return false
	}
	switch key.kind {
	case protoreflect.MessageKind, protoreflect.EnumKind, protoreflect.BytesKind,
		protoreflect.FloatKind, protoreflect.DoubleKind:
		return false
	}
	return item.message != m && slices.ContainsFunc(m.options, func(o option) bool {
		return o.name() == "map_entry" && o.value.text == "true"
	})
}
