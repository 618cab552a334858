package batch

import (
	"bytes"
	"errors"
	"reflect"
	"testing"

	"ottla/protocol"

	"github.com/twmb/franz-go/pkg/kerr"
)

type checkerFunc func(key, value []byte, headers Headers) error

func (f checkerFunc) Check(key, value []byte, headers Headers) error { return f(key, value, headers) }

func acceptChecked(raw []byte, check checkerFunc) error {
	return accept(raw, new(Header),
		ValidateOptions{Timestamps: anyTime, MaxDecompressed: 64 << 20, TrustHeader: true, Checker: check})
}

func TestACheckerSeesEveryRecordAsItWasWritten(t *testing.T) {
	type record struct {
		key, value []byte
		headers    []RecordHeader
	}
	text := func(n int) []byte { return bytes.Repeat([]byte("abcdefg"), n) }
	header := []RecordHeader{{Key: "h", Value: text(1)}}
	for name, records := range map[string][]record{
		"usual":   {{text(1), text(30), nil}, {nil, text(1), nil}, {text(20), nil, nil}, {text(1), []byte{}, nil}},
		"headers": {{text(1), text(2), header}, {[]byte{}, text(2), nil}, {nil, nil, nil}},
		"long":    {{nil, text(1), nil}, {text(1), text(20_000), header}, {text(10_000), text(1), nil}},
		"large":   {{nil, text(200_000), header}, {nil, text(1), nil}},
	} {
		for codec := None; codec <= Zstd; codec++ {
			b := NewBuilder()
			b.Codec = codec
			for _, r := range records {
				b.Add(1, r.key, r.value, r.headers...)
			}
			var seen []record
			err := acceptChecked(b.Build(nil), func(key, value []byte, headers Headers) error {
				r := record{key: bytes.Clone(key), value: bytes.Clone(value)}
				for k, v := range headers.All() {
					r.headers = append(r.headers, RecordHeader{string(k), bytes.Clone(v)})
				}
				seen = append(seen, r)
				return nil
			})
			if err != nil || !reflect.DeepEqual(seen, records) {
				t.Errorf("%s, %s: the checker saw %d other records: %v", name, codec, len(seen), err)
			}
		}
	}
}

func TestARecordThatIsTooLongToCheckIsRefused(t *testing.T) {
	b := NewBuilder()
	b.Codec = LZ4
	b.Add(1, nil, make([]byte, maxChecked))
	b.Add(1, nil, []byte("short"))
	err := acceptChecked(b.Build(nil), func(_, _ []byte, _ Headers) error { return nil })
	want := []RecordError{{0, errTooLongToCheck.Error()}}
	if got, ok := errors.AsType[*RecordErrors](err); !ok || !reflect.DeepEqual(got.Records, want) {
		t.Errorf("got %v", err)
	}
}

func TestAWrongCRCWinsOverAChecker(t *testing.T) {
	raw := hundred(None)
	raw[len(raw)-5]++
	err := acceptChecked(raw, func(_, _ []byte, _ Headers) error { return errors.New("refused") })
	if !errors.Is(err, kerr.CorruptMessage) {
		t.Errorf("got %v", err)
	}
}

func TestTheRuleOfARefusalLeavesOutWhatACheckerQuotes(t *testing.T) {
	b := NewBuilder()
	b.Add(1, nil, []byte("private"))
	raw, quote := b.Build(nil), errors.New("private is wrong")
	for reason, want := range map[error]string{
		quote: "the record fails its check",
		&protocol.RuleError{Rule: "a rule: with a colon", Err: quote}: "a rule: with a colon",
	} {
		err := acceptChecked(raw, func(_, _ []byte, _ Headers) error { return reason })
		if got, ok := errors.AsType[*protocol.RuleError](err); !ok || got.Rule != want {
			t.Errorf("%v: got %+v", reason, got)
		}
	}
}
