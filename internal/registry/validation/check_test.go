package validation

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/registry/api"
	"ottla/internal/registry/schema"
	"ottla/log/batch"
	"ottla/protocol/config"
)

func TestARefusedRecordIsNamedWithItsReason(t *testing.T) {
	guid := []byte{0: 1, 1: 1, 16: 0}
	for _, c := range []struct {
		name, level        string
		key, value, header []byte
		want               string // empty: accepted
	}{
		{name: "null", level: "full"},
		{name: "empty", level: "id", value: []byte{}, want: "the value names no schema"},
		{name: "plain text", level: "id", value: []byte("plain text"), want: "the value names no schema"},
		{name: "unknown", level: "id", value: framed(99, ""), want: "id 99 is not registered under subject t-value"},
		{name: "negative", level: "id", value: framed(-1, ""), want: "id -1 is not registered"},
		{name: "of the keys", level: "id", value: framed(2, ""), want: "id 2 is not registered under subject t-value"},
		{name: "key", level: "full", key: framed(2, "not decoded")},
		{name: "of the values", level: "id", key: framed(1, ""), want: "id 1 is not registered under subject t-key"},
		{name: "deleted", level: "id", value: framed(3, ""), want: "id 3 has been deleted"},
		{name: "in a context", level: "id", value: framed(4, "")},
		{name: "not decoded", level: "id", value: framed(1, "\x7f")},
		{name: "decoded", level: "full", value: framed(1, "\x7f"), want: "the value does not match schema 1"},
		{name: "id in a header", level: "full", value: []byte("\x04ok"), header: framed(1, "")},
		{name: "GUID in a header", level: "full", value: []byte("\x04ok"), header: guid},
		{name: "the header wins", level: "id", value: framed(1, ""), header: framed(99, ""), want: "id 99"},
		{name: "bad header", level: "id", value: framed(1, ""), header: guid[:9], want: "__value_schema_id is invalid"},
		{name: "indexes", level: "full", value: framed(5, "\x02\x02\x0a\x01a")},
		{name: "indexes in a header", level: "full", value: []byte("\x0a\x01a"), header: framed(5, "\x02\x02")},
		{name: "no such message", level: "full", value: framed(5, "\x02\x08"), want: "does not match schema 5"},
		{name: "broken schema", level: "full", value: framed(6, ""), want: "schema 6 cannot be used"},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := newFixture(t, c.level)
			f.configs[config.ConfluentKeyValidation] = "true"
			f.register(2, api.Schema{Subject: "t-key"})
			f.register(3, api.Schema{Subject: "t-value", Deleted: true})
			f.register(4, api.Schema{Subject: ":.eu:t-value"})
			f.register(5, api.Schema{Subject: "t-value", Content: api.Content{
				Type: schema.Protobuf, Text: `syntax = "proto3"; message A {} message B { string s = 1; }`,
			}})
			f.register(6, api.Schema{Subject: "t-value", Content: api.Content{Text: "{"}})
			var headers []batch.RecordHeader
			if c.header != nil {
				headers = append(headers, batch.RecordHeader{Key: schema.ValueHeader, Value: c.header})
			}
			b := batch.NewBuilder()
			b.Add(1, nil, framed(1, "\x04ok"))
			b.Add(1, c.key, c.value, headers...)
			err := f.send(b.Build(nil))
			if got := refusedIn(err); c.want == "" {
				expect(t, "produce", err, nil)
			} else if len(got) != 1 || got[0].Index != 1 || !strings.Contains(got[0].Message, c.want) {
				t.Errorf("got %v (%v), want record 1 refused with %q", got, err, c.want)
			}
		})
	}
}

func TestRegistrationsCountAtOnceAndDeletionsWithinSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, "id")
		expect(t, "before the registration", f.produce(2), kerr.InvalidRecord)
		f.register(2, api.Schema{Subject: "t-value"})
		expect(t, "after it", f.produce(1, 2), nil)
		f.schemas.Clear()

		time.Sleep(refreshAfter + 1)
		expect(t, "the batch that starts the refresh", f.produce(1), nil)
		synctest.Wait()
		expect(t, "the next batch", f.produce(1), kerr.InvalidRecord)

		time.Sleep(staleAfter)
		expect(t, "an id that was idle", f.produce(2), kerr.InvalidRecord)
	})
}

func TestAnIDThatIsImportedAgainGetsItsNewSchema(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, "full")
		expect(t, "a string", f.produce(1), nil)
		f.register(1, api.Schema{Subject: "t-value", GUID: schema.GUID{2}, Content: api.Content{Text: `"double"`}})
		time.Sleep(staleAfter + 1)
		expect(t, "a string for a double", f.produce(1), kerr.InvalidRecord)
	})
}

func TestKnownIDsWorkDuringAnOutageAndOthersAreRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, "full")
		for second := range 60 {
			f.down.Store(second > 20)
			expect(t, "a steady producer", f.produce(1), nil)
			time.Sleep(time.Second)
		}
		if f.waits != 1 {
			t.Errorf("a steady producer has waited for %d lookups, want only the first", f.waits)
		}
		time.Sleep(time.Hour)
		expect(t, "an id that was idle", f.produce(1), nil)
		expect(t, "an unknown id", f.produce(1, 2), kerr.NotEnoughReplicas)
		expect(t, "an impossible id", f.produce(1, -1), kerr.InvalidRecord)
	})
}

func TestTheLookupsOfARequestAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, ids := newFixture(t, "id"), make([]int32, 10_000)
		for i := range ids {
			ids[i] = int32(i + 2)
		}
		expect(t, "unknown ids", f.produce(ids...), kerr.InvalidRecord)
		if calls := f.calls.Swap(0); calls != idsPerRound {
			t.Errorf("%d lookups for unknown ids, want %d", calls, idsPerRound)
		}
		ids = ids[:idsPerRequest+50]
		for _, id := range ids {
			f.register(id, api.Schema{Subject: "t-value"})
		}
		expect(t, "too many registered ids", f.produce(ids...), kerr.NotEnoughReplicas)
		expect(t, "their retry", f.produce(ids...), nil)
		if calls := f.calls.Load(); int(calls) != len(ids) {
			t.Errorf("%d lookups for %d registered ids", calls, len(ids))
		}
	})
}

func TestDecodingEndsWhenTheRequestHasTakenTooLong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, "full")
		check := f.NewCheck()
		time.Sleep(maxDecoding + 1)
		expect(t, "another request", f.produce(1), nil)
		try := func(c batch.Checker) error { return c.Check(nil, framed(1, "\x04ok"), batch.Headers{}) }
		expect(t, "the slow request", check.Append("t", f.configs, try, nil), kerr.NotEnoughReplicas)
	})
}

func TestNoIDPassesUncheckedWhenAVerdictChangesDuringTheWait(t *testing.T) {
	f, b := newFixture(t, "id"), batch.NewBuilder()
	for id := int32(1); id <= idsPerRound; id++ {
		f.register(id, api.Schema{Subject: "t-value"})
		b.Add(1, nil, framed(id, ""))
	}
	b.Add(1, nil, framed(99, ""))
	raw, attempts := b.Build(nil), 0
	err := f.NewCheck().Append("t", f.configs, func(c batch.Checker) error {
		err := validate(raw, c)
		if attempts++; attempts == 1 { // id 1 becomes known within the batch, and is then deleted
			expect(t, "another producer", f.produce(1), nil)
			expect(t, "a further record", c.Check(nil, framed(1, ""), batch.Headers{}), nil)
			f.schemas.Delete("1")
			f.members.Delete(claim{"t", "value", schema.ID{Number: 1}})
		}
		return err
	}, f.await)
	expect(t, "a batch with the unregistered id 99", err, kerr.InvalidRecord)
}

type panickingSchema struct{ schema.Schema }

func (panickingSchema) ExtraSize() int { return 0 }

func (panickingSchema) Validate([]byte, []int) error { panic("in Validate") }

func TestAPanicInAFormatRefusesTheRecord(t *testing.T) {
	for want, parser := range map[string]func(schema.Source) (schema.Schema, error){
		"in Parse":    func(schema.Source) (schema.Schema, error) { panic("in Parse") },
		"in Validate": func(schema.Source) (schema.Schema, error) { return panickingSchema{}, nil },
	} {
		f := newFixture(t, "full")
		f.parser = parser
		if got := refusedIn(f.produce(1, 1)); len(got) != 2 || !strings.Contains(got[1].Message, "ottla: "+want) {
			t.Errorf("a panic %s: refused %v", want, got)
		}
	}
}

// BenchmarkValidate validates a batch of 160 records of 100 bytes.
func BenchmarkValidate(b *testing.B) {
	builder := batch.NewBuilder()
	for range 160 {
		builder.Add(1, nil, framed(1, "\xba\x01"+strings.Repeat("a", 93)))
	}
	raw := builder.Build(nil)
	for _, level := range []string{"none", "id", "full"} {
		b.Run(level, func(b *testing.B) {
			send := newFixture(b, level).send
			if level == "none" {
				send = func(raw []byte) error { return validate(raw, nil) }
			}
			b.ReportAllocs()
			for b.Loop() {
				if err := send(raw); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func TestTheRuleOfARefusalHasNoDetails(t *testing.T) {
	b := batch.NewBuilder()
	b.Add(1, nil, []byte("plain text"))
	err := newFixture(t, "id").send(b.Build(nil))
	if got, ok := errors.AsType[*batch.RecordErrors](err); !ok || got.Rule != "the value names no schema" {
		t.Errorf("got %+v", got)
	}
}
