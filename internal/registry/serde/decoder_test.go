package serde

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/registry/api"
	"ottla/internal/registry/schema"
)

func fakeRegistry(_ context.Context, r api.Request) (api.Response, error) {
	status, body := 200, ""
	switch path, query, _ := strings.Cut(r.Target, "?"); {
	case path == "/schemas/ids/1", path == "/schemas/ids/2" && query == "":
		body = `{"schema":"\"string\""}`
	case strings.HasPrefix(path, "/schemas/guids/"):
		body = `{"schemaType":"PROTOBUF","schema":"syntax='proto3'; message A {} message B { string s = 1; }"}`
	case path == "/schemas/ids/3":
		status, body = 403, `{"error_code":40301}`
	case path == "/schemas/ids/4":
		body = `{"schema":"\"R\"","references":[{"name":"R","subject":"r","version":1}]}`
	case strings.HasPrefix(path, "/subjects/"):
		return api.Response{}, io.EOF
	case path == "/schemas/ids/5":
		status, body = 404, "<html>"
	default:
		status, body = 404, `{"error_code":40403}`
	}
	return api.Response{Status: status, Body: []byte(body)}, nil
}

func TestOutcomesOfDecoding(t *testing.T) {
	d := NewDecoder(fakeRegistry)
	for name, c := range map[string]struct {
		header, value, want string
		err                 error
	}{
		"id in front":           {value: "\x00\x00\x00\x00\x01\x02a", want: `"a"`},
		"id of another subject": {value: "\x00\x00\x00\x00\x02\x02a", want: `"a"`},
		"GUID in the header":    {header: "\x010123456789abcdef\x02\x02", value: "\x0a\x01a", want: `{"s":"a"}`},
		"text":                  {value: "hello", err: ErrNoSchema},
		"invalid header":        {header: "x", value: "a", err: ErrUndecodable},
		"truncated":             {value: "\x00\x00\x00\x00\x01\x08a", err: ErrUndecodable},
		"unknown id":            {value: "\x00\x00\x00\x00\x09", err: ErrUndecodable},
		"denied":                {value: "\x00\x00\x00\x00\x03", err: ErrRegistry},
		"outage at a reference": {value: "\x00\x00\x00\x00\x04", err: ErrRegistry},
		"wrong URL":             {value: "\x00\x00\x00\x00\x05", err: ErrRegistry},
	} {
		r := kgo.StringRecord(c.value)
		if c.header != "" {
			r.Headers = []kgo.RecordHeader{{Key: schema.ValueHeader, Value: []byte(c.header)}}
		}
		if got, err := d.Value(t.Context(), r); string(got.JSON) != c.want || !errors.Is(err, c.err) {
			t.Errorf("%s: got %s, %v", name, got.JSON, err)
		}
	}
	if _, err := d.Key(t.Context(), &kgo.Record{Key: []byte{7: 42}}); !errors.Is(err, ErrNoSchema) {
		t.Errorf("an integer key: %v", err)
	}
}

func TestProtobufWithoutIndexesIsToldFromCorruption(t *testing.T) {
	d := NewDecoder(func(context.Context, api.Request) (api.Response, error) {
		return api.Response{Status: 200, Body: []byte(`{"schemaType":"PROTOBUF","schema":"syntax='proto2'; message A {` +
			`optional int32 n = 1; optional string s = 2; message B { message C { message D { optional int32 d = 1; }}}}"}`),
		}, nil
	})
	for name, c := range map[string]struct{ afterID, want string }{
		"indexes":                  {"\x00\x08\x07", `{"n":7}`},
		"indexes that begin alike": {"\x08\x00\x00\x00\x00\x08\x07", `{"d":7}`},
		"none":                     {"\x08\x07\x12\x01a", `{"n":7,"s":"a"}`},
		"none, but look like some": {"\x08\x02\x12\x02bb", `{"n":2,"s":"bb"}`},
		"none, and no field":       {"", `{}`},
		"none, and truncated":      {afterID: "\x12\x05a"},
		"truncated":                {afterID: "\x00\x12\x05a"},
		"unknown message":          {afterID: "\x02\x08\x08\x07"},
		"corrupt count":            {afterID: "\x1d\x12\x02ab\x08\x07"}, // reads as the unknown field 3
	} {
		got, err := d.Value(t.Context(), kgo.StringRecord("\x00\x00\x00\x00\x01"+c.afterID))
		if string(got.JSON) != c.want || errors.Is(err, ErrUndecodable) != (c.want == "") {
			t.Errorf("%s: got %s, %v", name, got.JSON, err)
		}
	}
}

func TestFailureIsRememberedBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		requests := 0
		d := NewDecoder(func(ctx context.Context, r api.Request) (api.Response, error) {
			if requests++; requests == 1 {
				return api.Response{}, io.EOF
			}
			return fakeRegistry(ctx, r)
		})
		for round, want := range []error{ErrRegistry, nil} {
			for range 3 {
				_, err := d.Value(t.Context(), kgo.StringRecord("\x00\x00\x00\x00\x01\x00"))
				if !errors.Is(err, want) || requests != round+1 {
					t.Errorf("round %d: %v after %d requests", round, err, requests)
				}
			}
			time.Sleep(unavailableFor)
		}
	})
}
