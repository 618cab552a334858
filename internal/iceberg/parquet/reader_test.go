package parquet

import (
	"reflect"
	"testing"

	"ottla/internal/registry/typed"
)

func TestRowsAreReadWithALaterSchema(t *testing.T) {
	old := flat(typed.String, typed.Int, typed.Float, typed.Decimal)
	old.Fields[3].Type.Precision = 5
	want := []typed.Value{typed.OfInt(-7), typed.OfFloat(1.5), typed.OfBytes([]byte{0xfe, 1}), {}}
	content, _ := finish(NewWriter(old), []typed.Value{typed.OfBytes([]byte("left out")), want[0], want[1], want[2]})

	later := flat(typed.String, typed.Long, typed.Double, typed.Decimal, typed.Boolean)
	later.Fields[3].Type.Precision = 30
	later.Fields = later.Fields[1:]
	var got []typed.Value
	must(0, ReadRows(content, later, func(_ int, row []typed.Value) bool {
		got = row
		return false
	}))
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
