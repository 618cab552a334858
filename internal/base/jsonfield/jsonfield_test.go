package jsonfield

import (
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"testing"
)

type point struct{ X int }

func (p *point) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	return Read(d, func(raw []byte) error { return json.Unmarshal(raw, (*struct{ X int })(p)) })
}

func TestAMismatchNamesItsField(t *testing.T) {
	for text, want := range map[string]string{
		`[]`:                        "",
		`{"Numbers":[1,"2"]}`:       "Numbers",
		`{"Points":[{},true]}`:      "Points",
		`{"Points":[{},{"X":"1"}]}`: "X",
	} {
		var v struct {
			Numbers []int
			Points  []point
		}
		mismatch, ok := errors.AsType[*json.UnmarshalTypeError](json.Unmarshal([]byte(text), &v))
		if !ok || Name(mismatch) != want {
			t.Errorf("%s: got %v, want a mismatch in %q", text, mismatch, want)
		}
	}
}
