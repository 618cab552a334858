//go:build clients

package clients

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/dynamicpb"
)

func (e endpoint) registry(t *testing.T) *sr.Client {
	options := []sr.ClientOpt{sr.URLs(e.URL)}
	if e.User != "" {
		options = append(options, sr.BasicAuth(e.User, e.Password))
	}
	registry, err := sr.NewClient(options...)
	need(t, err)
	return registry
}

func (e endpoint) kafka(t *testing.T, options ...kgo.Opt) *kgo.Client {
	if e.User != "" {
		authority, err := os.ReadFile(e.CA)
		need(t, err)
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(authority)
		options = append(options, kgo.DialTLSConfig(&tls.Config{RootCAs: roots}),
			kgo.SASL(scram.Auth{User: e.User, Pass: e.Password}.AsSha512Mechanism()))
	}
	return client(t, e.Broker, options...)
}

// franzSerializer is franz-go's pkg/sr. That leaves the formats to other libraries.
type franzSerializer struct{ header sr.ConfluentHeader }

func (f franzSerializer) write(t *testing.T, req writeRequest) error {
	registered, err := f.register(t, req)
	if refusal, ok := errors.AsType[*sr.ResponseError](err); ok {
		return fmt.Errorf("status %d: %w", refusal.StatusCode, err)
	}
	need(t, err)
	var indexes []int
	if req.Schema.Type == sr.TypeProtobuf {
		indexes = []int{0}
	}
	r := &kgo.Record{Topic: req.Topic}
	if req.InHeader {
		r.Headers = []kgo.RecordHeader{{Key: "__value_schema_id"}}
		r.Headers[0].Value, err = f.header.AppendEncodeGUID(nil, registered.GUID, indexes)
	} else {
		r.Value, err = f.header.AppendEncode(nil, registered.ID, indexes)
	}
	need(t, err)
	r.Value = append(r.Value, req.Schema.encode(t, req.Order)...)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	return req.kafka(t).ProduceSync(ctx, r).FirstErr()
}

func (franzSerializer) register(t *testing.T, req writeRequest) (sr.SubjectSchema, error) {
	registry, s := req.registry(t), req.Schema
	referenced, err := registry.CreateSchema(t.Context(), s.Reference, sr.Schema{Type: s.Type, Schema: s.Customer})
	if err != nil {
		return sr.SubjectSchema{}, err
	}
	return registry.CreateSchema(t.Context(), req.Topic+"-value",
		sr.Schema{Type: s.Type, Schema: s.Text, References: s.references(referenced.Version)})
}

func (f franzSerializer) read(t *testing.T, req readRequest) (orders []order, _ error) {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	registry, consumer := req.registry(t), req.kafka(t, kgo.ConsumeTopics(req.Topics...))
	for len(orders) < req.Count {
		fetches := consumer.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return nil, err
		}
		for _, r := range fetches.Records() {
			orders = append(orders, f.decode(t, registry, r))
		}
	}
	return orders, nil
}

// decode uses only what the registry says about a record.
func (f franzSerializer) decode(t *testing.T, registry *sr.Client, r *kgo.Record) order {
	framed := r.Value
	if len(r.Headers) > 0 {
		framed = slices.Concat(r.Headers[0].Value, r.Value)
	}
	id, guid, payload, err := f.header.DecodeIDOrGUID(framed)
	need(t, err)
	var s sr.SubjectSchema
	if guid != "" {
		s, err = registry.SchemaByGUID(t.Context(), guid)
	} else {
		s.Schema, err = registry.SchemaByID(t.Context(), id)
	}
	need(t, err)
	if s.Type == sr.TypeProtobuf {
		_, payload, err = f.header.DecodeIndex(payload, 1)
		need(t, err)
	}
	if len(s.References) != 1 {
		t.Fatalf("got %+v, want one reference", s)
	}
	reference := s.References[0]
	text, err := registry.SchemaTextByVersion(t.Context(), reference.Subject, reference.Version)
	need(t, err)
	return orderSchema{Type: s.Type, Text: s.Schema.Schema, Reference: reference.Name, Customer: text}.decode(t, payload)
}

func (s orderSchema) encode(t *testing.T, o order) []byte {
	payload, err := json.Marshal(o)
	need(t, err)
	switch s.Type {
	case sr.TypeAvro:
		payload, err = s.parseAvro(t).Encode(o)
	case sr.TypeProtobuf:
		message := dynamicpb.NewMessage(s.compile(t).Messages().Get(0))
		need(t, protojson.Unmarshal(payload, message))
		payload, err = proto.Marshal(message)
	}
	need(t, err)
	return payload
}

func (s orderSchema) decode(t *testing.T, payload []byte) (o order) {
	switch s.Type {
	case sr.TypeAvro:
		_, err := s.parseAvro(t).Decode(payload, &o)
		need(t, err)
	case sr.TypeProtobuf:
		message := dynamicpb.NewMessage(s.compile(t).Messages().Get(0))
		need(t, proto.Unmarshal(payload, message))
		need(t, json.Unmarshal([]byte(protojson.Format(message)), &o))
	case sr.TypeJSON:
		need(t, json.Unmarshal(payload, &o))
	}
	return o
}

func (s orderSchema) parseAvro(t *testing.T) *avro.Schema {
	var names avro.SchemaCache
	_, err := names.Parse(s.Customer)
	need(t, err)
	parsed, err := names.Parse(s.Text)
	need(t, err)
	return parsed
}
