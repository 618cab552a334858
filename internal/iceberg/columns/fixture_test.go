package columns

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"ottla/internal/registry/api"
	"ottla/internal/registry/client"
	"ottla/internal/registry/rest"
	"ottla/internal/registry/schema"
	"ottla/internal/registry/serde"
	"ottla/internal/registry/store"
	"ottla/internal/registry/typed"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/config"
)

// fixture converts records of the topic t in mode schema. Its registry is the real one without a log.
type fixture struct {
	*Converter
	t        testing.TB
	schemas  *Schemas
	registry client.Client
	state    *store.State
	wanted   Rules
	calls    int
	failure  error // the answer to targets that begin with failing
	failing  string
}

func newFixture(t testing.TB) *fixture {
	f := &fixture{t: t, state: store.NewState(), wanted: Rules{Mode: config.TableSchema}}
	f.registry, f.schemas = f.serve, NewSchemas(f.serve, 1<<20, false)
	f.check(f.registry.Do(t.Context(), http.MethodPut, "/config", map[string]string{"compatibility": "NONE"}, nil))
	f.commit(newTable(config.TableSchema))
	return f
}

func (*fixture) Allowed(protocol.Operation, protocol.Resource) bool { return true }
func (*fixture) Denied(protocol.Operation, protocol.Resource)       {}

func (f *fixture) serve(ctx context.Context, req api.Request) (api.Response, error) {
	if f.calls++; f.failure != nil && strings.HasPrefix(req.Target, f.failing) {
		return rest.ErrorResponse(f.failure), nil
	}
	call, err := rest.NewCall(req)
	f.check(err)
	body, changes, err := call.Decide(ctx, rest.Environment{
		Access: f, Parser: rest.NewParser(1 << 20), Losses: func() int32 { return 0 },
		MaxBytes: 1 << 30, Now: time.Now(),
	}, f.state)
	if err != nil {
		return rest.ErrorResponse(err), nil
	}
	f.state.Apply(changes...)
	return api.Response{Status: http.StatusOK, Body: body}, nil
}

func (f *fixture) check(err error) {
	if f.t.Helper(); err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) commit(table typed.Type) {
	f.Converter = NewConverter(f.schemas, "t", f.wanted, table)
}

func (f *fixture) register(subject string, content api.Content) api.Schema {
	f.t.Helper()
	s, err := f.registry.Register(f.t.Context(), api.Schema{Subject: subject, Content: content}, false)
	f.check(err)
	return s
}

// encode returns a record with the latest schema of a subject.
func (f *fixture) encode(subject, message, document string) *Record {
	f.t.Helper()
	encoder, err := serde.NewEncoder(f.t.Context(), f.registry, subject, api.Latest, message)
	f.check(err)
	value, err := encoder.Encode([]byte(document))
	f.check(err)
	return &Record{Value: value}
}

// record registers an Avro record with one int field, and returns a record in which that is 7.
func (f *fixture) record(subject, field string) *Record {
	f.t.Helper()
	f.register(subject, avroRecord(`{"name":"`+field+`","type":"int"}`))
	return f.encode(subject, "", `{"`+field+`":7}`)
}

func avroRecord(fields string) api.Content {
	return api.Content{Text: `{"type":"record","name":"R","fields":[` + fields + `]}`}
}

// expect commits the columns that r needs, and looks for want in the text of its row.
func (f *fixture) expect(r *Record, want string) {
	f.t.Helper()
	row, err := f.Convert(f.t.Context(), r)
	if errors.Is(err, ErrNeedsColumns) {
		f.commit(f.Proposal())
		row, err = f.Convert(f.t.Context(), r)
	}
	f.check(err)
	if got := showRow(f.schema, row); !strings.Contains(got, want) {
		f.t.Fatalf("got the row %.2000s, want %s", got, want)
	}
}

func (f *fixture) expectError(r *Record, want error) {
	f.t.Helper()
	if _, err := f.Convert(f.t.Context(), r); !errors.Is(err, want) {
		f.t.Fatalf("got %v, want %v", err, want)
	}
}

func (f *fixture) headers(headers ...batch.RecordHeader) batch.Headers {
	b := batch.NewBuilder()
	b.Add(0, nil, nil, headers...)
	reader, err := batch.NewReader(b.Build(nil), 1<<20)
	f.check(err)
	defer reader.Close()
	var r batch.Record
	_, err = reader.Next(&r)
	f.check(err)
	return r.Headers
}

func newTable(mode string) typed.Type {
	table, _ := ForMode(typed.Type{}, mode)
	return table
}

func showRow(table typed.Type, row Row) string {
	if row.Rejected {
		table = Side()
	}
	return show(table, typed.OfItems(row.Values))
}

// show leaves out the fields that are null.
func show(t typed.Type, v typed.Value) string {
	var parts []string
	switch {
	case !v.Valid:
		return "null"
	case t.Kind == typed.Struct:
		for i, f := range t.Fields {
			if v.Items[i].Valid {
				parts = append(parts, f.Name+"="+show(f.Type, v.Items[i]))
			}
		}
		return "{" + strings.Join(parts, " ") + "}"
	case t.Kind.Nested():
		for i, item := range v.Items {
			parts = append(parts, show(t.Fields[i%len(t.Fields)].Type, item))
		}
		return fmt.Sprint(parts)
	case t.Kind == typed.Float, t.Kind == typed.Double:
		return fmt.Sprint(v.Float())
	case t.Kind == typed.String, t.Kind == typed.Binary, t.Kind == typed.Decimal:
		return fmt.Sprintf("%q", v.Bytes)
	}
	return fmt.Sprint(v.Int)
}

func withID(number int32, payload string) *Record {
	return &Record{Value: append(schema.AppendID(nil, number), payload...)}
}
