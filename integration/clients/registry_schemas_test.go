//go:build clients

package clients

import (
	"fmt"
	"testing"

	"github.com/bufbuild/protocompile"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
)

type order struct {
	ID       string   `json:"id" avro:"id"`
	Quantity int32    `json:"quantity" avro:"quantity"`
	Customer customer `json:"customer" avro:"customer"`
	Note     string   `json:"note,omitempty" avro:"note"`
}

type customer struct {
	Name string `json:"name" avro:"name"`
}

// orderSchema is a schema of an order, with the schema of a customer to which it refers.
type orderSchema struct {
	Type        sr.SchemaType `json:"type"`
	Text        string        `json:"text"`
	Reference   string        `json:"reference"` // both its name and its subject
	Customer    string        `json:"customer"`
	Descriptors [][]byte      `json:"descriptors"` // of both Protobuf files, in place of generated code
	hasNote     bool
}

func (s orderSchema) references(version int) []sr.SchemaReference {
	return []sr.SchemaReference{{Name: s.Reference, Subject: s.Reference, Version: version}}
}

func (s orderSchema) example(id string) order {
	o := order{ID: id, Quantity: 300, Customer: customer{Name: "Zoë"}}
	if s.hasNote {
		o.Note = "ring twice"
	}
	return o
}

// orderHistory is a subject's life: the second schema adds a note, and the incompatible one changes its type.
type orderHistory struct{ first, second, incompatible orderSchema }

func orderHistories(t *testing.T) []orderHistory {
	return []orderHistory{
		newOrderHistory(t, orderSchema{
			Type: sr.TypeAvro, Reference: "shop.Customer",
			Customer: `{"type": "record", "name": "shop.Customer", "fields": [{"name": "name", "type": "string"}]}`,
			Text: `{"type": "record", "name": "Order", "namespace": "shop", "fields": [{"name": "id", "type": "string"},
				{"name": "quantity", "type": "int"}, {"name": "customer", "type": "shop.Customer"}%s]}`,
		}, `, {"name": "note", "type": "string", "default": ""}`, `, {"name": "note", "type": "int", "default": 0}`),
		newOrderHistory(t, orderSchema{
			Type: sr.TypeProtobuf, Reference: "shop/customer.proto",
			Customer: `syntax = "proto3"; package shop; message Customer { string name = 1; }`,
			Text: `syntax = "proto3"; package shop; import "shop/customer.proto";
				message Order { string id = 1; int32 quantity = 2; Customer customer = 3; %s }`,
		}, `string note = 4;`, `int32 note = 4;`),
		newOrderHistory(t, orderSchema{
			Type: sr.TypeJSON, Reference: "customer.json",
			Customer: `{"$id": "customer.json", "type": "object", "properties": {"name": {"type": "string"}}}`,
			Text: `{"title": "Order", "type": "object", "additionalProperties": false, "properties": {
				"id": {"type": "string"}, "quantity": {"type": "integer"}, "customer": {"$ref": "customer.json"}%s}}`,
		}, `, "note": {"type": "string"}`, `, "note": {"type": "integer"}`),
	}
}

func newOrderHistory(t *testing.T, template orderSchema, note, changedNote string) orderHistory {
	with := func(field string) orderSchema {
		s := template
		s.Text, s.hasNote = fmt.Sprintf(s.Text, field), field == note
		if s.Type == sr.TypeProtobuf {
			file := s.compile(t)
			for _, f := range []protoreflect.FileDescriptor{file.Imports().Get(0).FileDescriptor, file} {
				descriptor, err := proto.Marshal(protodesc.ToFileDescriptorProto(f))
				need(t, err)
				s.Descriptors = append(s.Descriptors, descriptor)
			}
		}
		return s
	}
	return orderHistory{with(""), with(note), with(changedNote)}
}

func (s orderSchema) compile(t *testing.T) protoreflect.FileDescriptor {
	const name = "shop/order.proto"
	sources := protocompile.SourceAccessorFromMap(map[string]string{name: s.Text, s.Reference: s.Customer})
	compiler := protocompile.Compiler{Resolver: &protocompile.SourceResolver{Accessor: sources}}
	files, err := compiler.Compile(t.Context(), name)
	need(t, err)
	return files[0]
}
