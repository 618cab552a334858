package protobuf

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/known/anypb"

	"ottla/internal/registry/schema"
)

// jsonForm says how JSON shows a message. A scalar that has no JSON form, such as a timestamp beyond the year 9999,
// and an Any of an unknown type are shown with their fields, like an ordinary message.
type jsonForm int

const (
	ordinaryForm jsonForm = iota
	scalarForm
	freeForm // any JSON
	anyForm
)

func formOf(m *message) jsonForm {
	name, ok := strings.CutPrefix(m.fullName, "google.protobuf.")
	if !ok {
		return ordinaryForm
	}
	switch name {
	case "Timestamp", "Duration", "FieldMask", "BoolValue", "StringValue", "BytesValue",
		"Int32Value", "Int64Value", "UInt32Value", "UInt64Value", "FloatValue", "DoubleValue":
		return scalarForm
	case "Struct", "Value", "ListValue":
		return freeForm
	case "Any":
		return anyForm
	}
	return ordinaryForm
}

// takesNull reports whether null is a value of f, rather than its absence.
func takesNull(f *field) bool {
	return f.message != nil && f.message.fullName == "google.protobuf.Value" ||
		f.enum != nil && f.enum.fullName == "google.protobuf.NullValue"
}

// generated returns the library's type for a well-known message. protojson cannot be trusted with an uploaded copy.
func generated(m *message) (proto.Message, error) {
	t, err := protoregistry.GlobalTypes.FindMessageByName(protoreflect.FullName(m.fullName))
	if err != nil {
		return nil, err
	}
	return t.New().Interface(), nil
}

func (s *symbols) messageAt(typeURL string) *message {
	m, _ := s.lookup(typeURL[strings.LastIndexByte(typeURL, '/')+1:]).(*message)
	return m
}

func (d *decoder) wellKnown(m *message, b []byte, depth int) (done bool, err error) {
	form, cost := formOf(m), 4*itemCost
	switch form {
	case ordinaryForm:
		return false, nil
	case anyForm:
		return d.any(b, depth+1)
	case freeForm:
		cost += len(b) * itemCost / 2
	}
	if err := d.spend(cost); err != nil {
		return false, err
	}
	text, err := wellKnownJSON(m, b)
	if err != nil && form == scalarForm {
		return false, nil
	} else if err != nil {
		return false, err
	}
	out := bytes.NewBuffer(d.out)
	err = json.Compact(out, text) // protojson varies its white space on purpose
	d.out = out.Bytes()
	return true, err
}

func wellKnownJSON(m *message, b []byte) ([]byte, error) {
	target, err := generated(m)
	if err != nil {
		return nil, err
	}
	if err := (proto.UnmarshalOptions{RecursionLimit: schema.MaxDepth}).Unmarshal(b, target); err != nil {
		return nil, err
	}
	return protojson.Marshal(target)
}

func (d *decoder) any(b []byte, depth int) (done bool, err error) {
	var packed anypb.Any
	if err := errors.Join(d.spend(len(b)), proto.Unmarshal(b, &packed)); err != nil {
		return false, err
	}
	m, check := d.messageAt(packed.TypeUrl), d.newValidator()
	fits := m != nil && check.message(m, packed.Value, depth) == nil
	if err := d.spend(int(groupBudget - check.groups)); err != nil || !fits {
		return false, err
	}
	d.lossy = d.lossy || check.unknown > 0
	d.out = appendJSONString(append(d.out, `{"@type":`...), packed.TypeUrl)
	if formOf(m) == ordinaryForm {
		err = d.members(m, packed.Value, depth)
	} else {
		d.key("value")
		err = d.message(m, packed.Value, depth)
	}
	d.out = append(d.out, '}')
	return true, err
}

func (e *encoder) wellKnown(m *message, v value) (b []byte, done bool, err error) {
	var target proto.Message
	switch form := formOf(m); {
	case form == anyForm && v.member("@type").shape == stringShape:
		target, err = e.any(v)
	case form == freeForm, form == scalarForm && v.shape != objectShape:
		if target, err = generated(m); err == nil && protojson.Unmarshal(v.json(), target) != nil {
			err = v.mismatch("the JSON form of " + m.fullName) // protojson's position would be within v
		}
	default:
		return nil, false, nil
	}
	if err == nil {
		b, err = proto.MarshalOptions{Deterministic: true}.Marshal(target)
	}
	return b, true, err
}

func (e *encoder) any(v value) (proto.Message, error) {
	url := v.member("@type").text
	m := e.messageAt(url)
	if m == nil {
		return nil, fmt.Errorf("the @type %.100q is not defined in the schema or its references", url)
	}
	v.items = slices.DeleteFunc(slices.Clone(v.items), func(member value) bool { return member.key == "@type" })
	if formOf(m) != ordinaryForm {
		if len(v.items) != 1 || v.items[0].key != "value" {
			return nil, v.mismatch(`only "@type" and "value"`)
		}
		v = v.items[0]
	}
	b, err := e.message(nil, m, v)
	if err != nil {
		return nil, err
	}
	check := e.newValidator()
	return &anypb.Any{TypeUrl: url, Value: b}, check.message(m, b, 0)
}
