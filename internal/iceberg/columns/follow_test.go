package columns

import (
	"bytes"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"unicode/utf8"

	"ottla/internal/registry/typed"
	"ottla/protocol/config"
)

// Each line is a record. Every one must get a row after a few commits, and no object may be rejected.
func FuzzFollowedJSONConverges(f *testing.F) {
	f.Add([]byte(`{"a":1,"b":[[1]],"c":{"1":{"d":"2024-01-01"}}}` + "\n" + `{"a":0.5,"b":[[1e30]],"c":{"2":{"d":"x"}}}`))
	f.Add([]byte(`{"a":[],"A":{"\"":null},"key":1}` + "\n" + `{"a":[{"b":1},2],"A":{"x":[null,{}]},"key":1e400}` + "\n[1]"))
	f.Fuzz(func(t *testing.T, lines []byte) {
		rules := Rules{Mode: config.TableSchema, WithoutID: true, FollowsJSON: true, Widens: true}
		table, _ := ForMode(typed.Type{}, rules.Mode)
		table = WithRecordType(table)
		for line := range bytes.Lines(lines) {
			if line[0] < ' ' || bytes.Contains(line, []byte(`"schema"`)) {
				continue // it may name or carry a schema
			}
			var row Row
			err := ErrNeedsColumns
			for commits := 0; errors.Is(err, ErrNeedsColumns); commits++ {
				if commits > 5 {
					t.Fatalf("%s still needs columns in %+v", line, table)
				}
				c := NewConverter(nil, "t", rules, table)
				row, err = c.Convert(t.Context(), &Record{Value: line})
				if w := PlanWidening(table, c.Proposal()); w != nil {
					table = w.To
				} else {
					table = c.Proposal()
				}
			}
			if err != nil {
				t.Fatal(err)
			}
			if !row.Rejected {
				continue
			}
			reason := string(row.Values[reasonAt].Bytes)
			isObject := line[0] == '{' && json.Valid(line) && utf8.Valid(line)
			if strings.Contains(reason, "bug in ottla") || (isObject && !strings.Contains(reason, "nested")) {
				t.Fatalf("%s is rejected: %s", line, reason)
			}
		}
	})
}

func TestTheRejectionOfAnArrayOrAFormNamesTheOptionOfTheRESTAPI(t *testing.T) {
	rules := Rules{Mode: config.TableSchema, WithoutID: true, FollowsJSON: true}
	c := NewConverter(nil, "t", rules, WithRecordType(newTable(rules.Mode)))
	for value, want := range map[string]string{
		"[{\"a\":1}]\r\n": "split=array", "payload=%7B%7D": "form=payload", "id=1&events=%5b%5d": "form=events",
		"a=b": "form=FIELD", "level=info msg=hi": "", "YQ==": "", "[INFO] up": "", `{"a":"b=c"`: "",
	} {
		row, err := c.Convert(t.Context(), &Record{Value: []byte(value)})
		if err != nil || !row.Rejected {
			t.Fatalf("%q is not rejected: %v", value, err)
		}
		reason := string(row.Values[reasonAt].Bytes)
		if !strings.Contains(reason, want) || strings.Contains(reason, "REST") != (want != "") {
			t.Errorf("the reason for %q is: %s", value, reason)
		}
	}
}
