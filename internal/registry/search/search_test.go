package search

import (
	"encoding/json"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const order = ` {"status": "refunded", "paid": true, "note": null, "empty": "", "id": 9007199254740993, "rate": 1.5e-7,
	"tricky": "\",:}\\", "n\u00e4me": "Zo\u00eb", "a": {"x": 1}, "a.b": {"c": 2},
	"items": [{"sku": "x"}, {"sku": "y"}, []]}`

func matches(t *testing.T, source string, r *kgo.Record, key, value []byte) bool {
	t.Helper()
	q, err := Parse(source)
	if err != nil {
		t.Fatalf("%s: %v", source, err)
	}
	return q.Match(r, key, value)
}

func TestFieldsOfPlainAndDecodedRecords(t *testing.T) {
	plain := kgo.Record{Key: []byte("12e4"), Value: []byte(order), Partition: 2, Offset: 40,
		Timestamp: time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC),
		Headers:   []kgo.RecordHeader{{Key: "a.b", Value: []byte("old")}, {Key: "a.b", Value: []byte("new")}}}
	binary := plain
	binary.Key, binary.Value = []byte{0}, []byte{0}
	for source, want := range map[string]bool{
		"value.status = 'refunded'":                  true,
		"value.paid = TRUE":                          true,
		"value.paid IN (false)":                      false,
		"value.note IS NULL AND value.other IS NULL": true,
		"value.other <> 'x'":                         false,
		"value.empty = ''":                           true,
		"value.id = 9007199254740993":                true,
		"value.id = 9007199254740992":                false,
		"value.rate = 0.00000015":                    true,
		`value.tricky = '",:}\'`:                     true,
		"value.näme = 'Zoë'":                         true,
		"value.a.b.c = 2":                            true,
		"value.items.1.sku = 'y'":                    true,
		"value.items.2.0 IS NULL":                    true,
		`value.items LIKE '%"y"%'`:                   true,
		"value LIKE '%refund%'":                      true,
		"key = '12e4' AND key.id IS NULL":            true,
		"headers.a.b = 'new'":                        true,
		"partition = 2 AND offset > '9'":             true,
		"timestamp = '2026-01-02T13:00:00+01:00'":    true,
		"timestamp < '2026-01-02'":                   false,
		"timestamp = 1767355200":                     true,
		"timestamp = '2026-01-02 12:00'":             true,
		"timestamp = 1767355200000":                  true,
	} {
		if matches(t, source, &plain, nil, nil) != want ||
			matches(t, source, &binary, []byte(`"12e4"`), plain.Value) != want {
			t.Errorf("%s is not %t", source, want)
		}
	}
	if !matches(t, "value IS NULL AND key.id IS NULL", &kgo.Record{Key: []byte(`{"id":1`)}, nil, nil) {
		t.Error("a tombstone has a value, or invalid JSON has a field")
	}
}

func TestTimesDurationsAndUUIDsCompareByMeaning(t *testing.T) {
	r := &kgo.Record{Value: []byte(`{"at": "2027-01-05T19:06:00.000Z", "proto": "2027-01-05T19:06:00.500Z",
		"local": "2027-01-05T19:06:00.000000", "zoned": "2027-01-05T21:06:00+02:00", "ms": 1799175960000,
		"born": "1965-03-01", "opens": "09:30:00.000", "took": "90s", "id": "123e4567-e89b-42d3-a456-426614174000",
		"label": "2027-01-05-b", "to": {"city": "Malm\u00f6"}}`)}
	for source, want := range map[string]bool{
		"value.at = '2027-01-05 19:06'":                          true,
		"value.at > '2027-01-05 20:00'":                          false,
		"value.at >= '2027-01-05T19:06:00Z'":                     true,
		"value.at = '2027-01-05 19:06:00 UTC'":                   true,
		"value.at > '2027-01-05T20:00:00+02:00'":                 true,
		"value.at = 1799175960000 AND value.at = 1799175960":     true,
		"value.at = 1799175960000000":                            true,
		"value.at IN ('2027-01-05 19:06', 'x')":                  true,
		"value.at NOT IN (1799175961)":                           true,
		"value.at LIKE '2027-01-05T%'":                           true,
		"value.proto > '2027-01-05T19:06:00Z'":                   true,
		"value.local = '2027-01-05 19:06'":                       true,
		"value.zoned = '2027-01-05 19:06'":                       true,
		"value.ms = '2027-01-05 19:06'":                          true,
		"value.ms = 1799175960":                                  false,
		"value.born = '1965-03-01 00:00' AND value.born < '90m'": true,
		"value.opens = '09:30' AND value.opens < '9:45'":         true,
		"value.took < '2m' AND value.took < '100s'":              true,
		"value.id = '123E4567-E89B-42D3-A456-426614174000'":      true,
		"value.label > '2027-01-05'":                             true,
		"value.to LIKE '%Malmö%' AND value LIKE '%Malmö%'":       true,
	} {
		if matches(t, source, r, nil, nil) != want {
			t.Errorf("%s is not %t", source, want)
		}
	}
}

func TestATextIsFoundWhateverJSONsSpacingAndEscapes(t *testing.T) {
	for _, c := range []struct {
		content, text string
		want          bool
	}{
		{`{"city":"Osaka"}`, `"city": "Osaka"`, true},
		{`{"city" : "Osaka"}`, `"CITY":"osaka"`, true},
		{`{"a":[1,2],"b":3}`, `"a": [     1,     2   ],   "b"`, true},
		{`{"city":"Malm\u00F6"}`, `MALMÖ`, true},
		{`{"city":"Malm\u00f6"}`, `"city": "Malm\u00f6"`, true},
		{`["\ud83d\ude00 http:\/\/x"]`, `😀 http://x`, true},
		{`{"dir":"C:\\new"}`, `C:\new`, true},
		{`{"dir":"C:\\u00f6"}`, `ö`, false},
		{`{"city":"New York"}`, `NewYork`, false},
		{`plain a,b`, `a, b`, false},
	} {
		if NewText(c.text).In([]byte(c.content)) != c.want {
			t.Errorf("%s in %s is not %t", c.text, c.content, c.want)
		}
	}
}

func TestSearchThatCannotMatchIsAnError(t *testing.T) {
	for source, want := range map[string]string{
		"key = 'a' OR status = 'x'": `position 14: a record has no "status"`,
		"headers = 'x'":             "headers.NAME",
		"offset.x = 1":              "a record has no",
		"value. = 1":                "lacks a field's name",
		"value.items[0] = 1":        "value.items.0",
		"partition = true":          "not a whole number",
		"timestamp > 'yesterday'":   "not a time",
		"timestamp > 2026":          "not a time",
		"timestamp LIKE '2026%'":    "LIKE does not apply",
		"":                          "expected a field name",
	} {
		if _, err := Parse(source); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", source, err, want)
		}
	}
}

// No search panics, and arrays are split as encoding/json splits them.
func FuzzSearch(f *testing.F) {
	f.Add("value.0.items.0.sku = 'x' OR timestamp > '2026-01-02' AND key = true", []byte("["+order+", 1]"))
	f.Fuzz(func(t *testing.T, source string, value []byte) {
		if q, err := Parse(source); err == nil {
			q.Match(&kgo.Record{Value: value}, value, nil)
		}
		var elements []json.RawMessage
		if json.Unmarshal(value, &elements) != nil {
			return
		}
		for i, want := range elements {
			if got := find(newDocument(nil, value).json, strconv.Itoa(i)); !reflect.DeepEqual(got, []byte(want)) {
				t.Errorf("element %d is %s, want %s", i, got, want)
			}
		}
	})
}
