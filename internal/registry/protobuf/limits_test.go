package protobuf

import (
	"errors"
	"strings"
	"testing"

	"ottla/internal/registry/schema"
)

func TestNumbersThatAreSlowToParseExhaustTheBudget(t *testing.T) {
	list := "[" + strings.Repeat("5e-324,", 70_000) + "0]"
	if _, err := Parse(schema.Source{Text: "option a = " + list + ";"}); !errors.Is(err, schema.ErrLimit) {
		t.Errorf("Parse: %v", err)
	}
	s := parse(t, `message A { repeated double d = 1; }`)
	if _, err := s.Encode([]byte(`{"d":`+list+`}`), nil); !errors.Is(err, schema.ErrLimit) {
		t.Errorf("Encode: %v", err)
	}
}
