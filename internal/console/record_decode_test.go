package console

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/registry/api"
	"ottla/internal/registry/client"
	"ottla/internal/registry/schema"
)

// oneSchema is a registry in which id 1 is an Avro string under the subject words-value.
func oneSchema(_ context.Context, r api.Request) (api.Response, error) {
	if strings.HasPrefix(r.Target, "/schemas/ids/1?") {
		return asResponse(api.Schema{Subject: "words-value", Content: api.Content{Text: `"string"`}}, nil)
	}
	return api.Response{Status: 404, Body: []byte(`{"error_code":40403,"message":"not found"}`)}, nil
}

func decoderOver(t *testing.T, registry client.Client) *recordDecoder {
	return newRecordDecoder(t.Context(), registry, "", "")
}

func TestFormatsOfAValue(t *testing.T) {
	for _, c := range []struct{ topic, format, value, text, reason string }{
		{"words", "", "\x00\x00\x00\x00\x01\x04hi", `"hi"`, ""},
		{"words", "", "\x00\x00\x00\x00\x01\x7ehi", "", "does not decode with schema 1"},
		{"counts", "", "\x00\x00\x00\x00\x01\x7ehi", "25061481", ""},
		{"counts", "", "\x00\x00\x00\x00\x00\x00\x00\x07", "7", ""},
		{"counts", "", "\x00\x00\x01\x00\x00\x00\x00\x00", "1099511627776", ""},
		{"counts", "", "\xff\xff\xff\xfe", "-2", ""},
		{"ids", "", "\x00aaabbAc\x80deeeeee", "00616161-6262-4163-8064-656565656565", ""},
		{"words", "", "four", "", ""},
		{"words", "", "\x00\x00\x00\x00\x09x", "", "schema 9: not found"},
		{"words", "int", "\x80\x00", "-32768", ""},
		{"words", "int", "odd", "", "1, 2, 4 or 8 bytes, not 3"},
		{"words", "float", "\x3f\xc0\x00\x00", "1.5", ""},
		{"words", "schema", "four", "", "has no schema"},
	} {
		r := &kgo.Record{Topic: c.topic, Value: []byte(c.value)}
		got := decoderOver(t, oneSchema).decode(r, "value", r.Value, c.format)
		if string(got.text) != c.text || !strings.Contains(got.Reason(), c.reason) || c.reason == "" && got.err != nil {
			t.Errorf("%q as %q: %s, %v", c.value, c.format, got.text, got.err)
		}
	}
}

func TestAPageSendsFewRequestsThatFail(t *testing.T) {
	down := func(context.Context, api.Request) (api.Response, error) { return api.Response{}, errors.New("down") }
	for want, registry := range map[int]client.Client{1: down, maxRegistryMisses: oneSchema} {
		requests := 0
		d := decoderOver(t, func(ctx context.Context, r api.Request) (api.Response, error) {
			requests++
			return registry(ctx, r)
		})
		for id := range int32(500) {
			if d.value(&kgo.Record{Value: schema.AppendID(nil, id+2)}).err == nil {
				t.Fatalf("schema %d decodes", id+2)
			}
		}
		if requests != want {
			t.Errorf("%d requests, want %d", requests, want)
		}
	}
}

func TestLargeIntegerKeysDoNotStopValuesFromDecoding(t *testing.T) {
	d := decoderOver(t, oneSchema)
	for id := range int32(2 * maxRegistryMisses) {
		if key := d.key(&kgo.Record{Key: append(schema.AppendID(nil, id+2), 0, 0, 0)}); key.Format != "int64" {
			t.Fatalf("key %d: %v", id, key.err)
		}
	}
	if value := d.value(&kgo.Record{Value: []byte("\x00\x00\x00\x00\x01\x02a")}); string(value.text) != `"a"` {
		t.Errorf("%s, %v", value.text, value.err)
	}
}

func TestLargeIntegersAreShownWhileTheRegistryIsOff(t *testing.T) {
	d := decoderOver(t, func(context.Context, api.Request) (api.Response, error) {
		return api.Response{}, api.Errorf(api.NoRoute, "off")
	})
	if key := d.key(&kgo.Record{Key: []byte("\x00\x00\x00\x00\x01\x31\x2d\x00")}); string(key.text) != "20000000" {
		t.Errorf("%s, %v", key.text, key.err)
	}
}

func TestOffsetCommitsOfEveryVersionAreDecoded(t *testing.T) {
	key := kmsg.OffsetCommitKey{Version: 1, Group: "g", Topic: "t"}
	for version, epoch := range []string{3: `"leaderEpoch":2,`, 4: `"leaderEpoch":2,`} {
		v := kmsg.OffsetCommitValue{Version: int16(version), Offset: 7, LeaderEpoch: 2, Metadata: "m", CommitTimestamp: 9}
		got, err := decodeGroupRecord(&kgo.Record{Key: key.AppendTo(nil), Value: v.AppendTo(nil)}, "value")
		if string(got) != `{"offset":7,`+epoch+`"metadata":"m","commitTimestamp":9}` {
			t.Errorf("version %d: %s, %v", version, got, err)
		}
	}
}

func FuzzGroupRecords(f *testing.F) {
	for number := range groupRecordTypes() {
		f.Add(append([]byte{0, byte(number)}, make([]byte, 8)...), []byte("\x00\x00"+strings.Repeat("\x01", 30)))
	}
	f.Fuzz(func(t *testing.T, key, value []byte) {
		for _, part := range []string{"key", "value"} {
			if text, err := decodeGroupRecord(&kgo.Record{Key: key, Value: value}, part); json.Valid(text) != (err == nil) {
				t.Errorf("%s: %s, %v", part, text, err)
			}
		}
	})
}
