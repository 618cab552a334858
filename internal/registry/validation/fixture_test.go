package validation

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"math"
	"net/http"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"ottla/internal/registry/api"
	"ottla/internal/registry/schema"
	"ottla/log/batch"
	"ottla/protocol/config"
)

// fixture is a Validator for the topic t, with a registry that knows only the lookups by id.
type fixture struct {
	*Validator
	configs map[string]string
	schemas sync.Map // api.Schema by id and GUID
	down    atomic.Bool
	calls   atomic.Int32
	waits   int
}

func newFixture(t testing.TB, level string) *fixture {
	f := &fixture{configs: map[string]string{config.ValueValidation: level}}
	f.Validator = New(f.serve, 1<<20, slog.New(slog.DiscardHandler), NewMetrics(nil))
	t.Cleanup(f.Close)
	f.register(1, api.Schema{Subject: "t-value", GUID: schema.GUID{1}})
	return f
}

func (f *fixture) register(id int32, s api.Schema) {
	if s.Text == "" {
		s.Text = `"string"`
	}
	f.schemas.Store(schema.ID{Number: id}.String(), s)
	f.schemas.Store(s.GUID.String(), s)
}

func (f *fixture) serve(ctx context.Context, req api.Request) (api.Response, error) {
	if f.calls.Add(1); f.down.Load() {
		<-ctx.Done()
		return api.Response{}, ctx.Err()
	}
	route, _, _ := strings.Cut(req.Target, "?")
	s, ok := f.schemas.Load(path.Base(route))
	if !ok {
		return api.Response{Status: http.StatusNotFound}, nil
	}
	body, err := json.Marshal(s)
	return api.Response{Status: http.StatusOK, Body: body}, err
}

func framed(id int32, payload string) []byte { return append(schema.AppendID(nil, id), payload...) }

// produce sends a batch with an Avro string for each id.
func (f *fixture) produce(ids ...int32) error {
	b := batch.NewBuilder()
	for _, id := range ids {
		b.Add(1, nil, framed(id, "\x04ok"))
	}
	return f.send(b.Build(nil))
}

func (f *fixture) send(raw []byte) error {
	return f.NewCheck().Append("t", f.configs, func(c batch.Checker) error { return validate(raw, c) }, f.await)
}

func (f *fixture) await(done <-chan struct{}) error {
	f.waits++
	<-done
	return nil
}

func validate(raw []byte, c batch.Checker) error {
	var h batch.Header
	if _, err := batch.Single(raw, &h); err != nil {
		return err
	}
	return batch.Validate(raw, &h, batch.ValidateOptions{
		Timestamps:      batch.TimestampRule{BeforeMaxMs: math.MaxInt64, AfterMaxMs: math.MaxInt64},
		MaxDecompressed: 1 << 20, Checker: c,
	})
}

func refusedIn(err error) []batch.RecordError {
	if refused, ok := errors.AsType[*batch.RecordErrors](err); ok {
		return refused.Records
	}
	return nil
}

func expect(t testing.TB, what string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("%s: got %v, want %v", what, got, want)
	}
}
