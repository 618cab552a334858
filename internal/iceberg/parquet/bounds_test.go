package parquet

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"math/big"
	"reflect"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"ottla/internal/iceberg/datafile"
	"ottla/internal/iceberg/parquet/parquettest"
	"ottla/internal/registry/typed"
)

func showBounds(lower, upper []byte) string {
	show := func(b []byte) string {
		if b == nil {
			return "none"
		}
		return fmt.Sprintf("%x", b)
	}
	return show(lower) + ".." + show(upper)
}

// boundsOf returns the bounds of a column in the manifest and in the footer.
func boundsOf(t *testing.T, of typed.Type, values ...typed.Value) (manifest, footer string) {
	schema := flat(of.Kind)
	schema.Fields[0].Type = of
	content, stats := finish(NewWriter(schema), slices.Collect(slices.Chunk(values, 1))...)
	s := rowGroups(t, content)[0].Field(1).Items()[0].Field(3).Field(12)
	return showBounds(stats.Columns[0].Lower, stats.Columns[0].Upper),
		showBounds(s.Field(6).Bytes(), s.Field(5).Bytes())
}

func TestBoundsOfNumbers(t *testing.T) {
	float, f, minusZero := typed.Type{Kind: typed.Float}, typed.OfFloat, typed.OfFloat(math.Copysign(0, -1))
	decimal := func(precision int) typed.Type { return typed.Type{Kind: typed.Decimal, Precision: precision} }
	minusTwo, plus128 := typed.OfBytes([]byte{255, 255, 255, 255, 255, 254}), typed.OfBytes([]byte{0, 128})
	for _, c := range []struct {
		of               typed.Type
		a, b             typed.Value
		manifest, footer string
	}{
		{float, f(0), f(0), "00000080..00000000", "00000080..00000000"},
		{float, minusZero, minusZero, "00000080..00000000", "00000080..00000000"},
		{float, f(-1), f(-2), "000000c0..000080bf", "000000c0..000080bf"},
		{float, f(math.NaN()), f(1), "none..none", "none..none"},
		{float, f(math.NaN()), typed.Value{}, "none..none", "none..none"},
		{decimal(9), minusTwo, plus128, "fe..0080", "feffffff..80000000"},
		{decimal(18), minusTwo, plus128, "fe..0080", "feffffffffffffff..8000000000000000"},
		{decimal(19), minusTwo, plus128, "fe..0080", "fffffffffffffffffe..000000000000000080"},
	} {
		if manifest, footer := boundsOf(t, c.of, c.a, c.b); manifest != c.manifest || footer != c.footer {
			t.Errorf("%+v: got %s and %s", c, manifest, footer)
		}
	}
}

func TestBoundsOfLongValues(t *testing.T) {
	const start = "0123456789ab"
	for _, c := range []struct {
		kind                typed.Kind
		value, lower, upper string // after start
	}{
		{typed.String, "cdef", "cdef", "cdef"},
		{typed.String, "cdefg", "cdef", "cdeg"},
		{typed.String, "cdeé", "cde", "cdf"},
		{typed.String, "cde\x7fg", "cde\x7f", "cdf"},
		{typed.String, "c\ud7ffg", "c\ud7ff", "c\ue000"},
		{typed.Binary, "cd\xff\xffg", "cd\xff\xff", "ce"},
	} {
		manifest, footer := boundsOf(t, typed.Type{Kind: c.kind}, typed.OfBytes([]byte(start+c.value)))
		if want := showBounds([]byte(start+c.lower), []byte(start+c.upper)); manifest != want || footer != want {
			t.Errorf("%q: got %s and %s, want %s", c.value, manifest, footer, want)
		}
	}
	for kind, last := range map[typed.Kind]string{typed.String: "\U0010ffff", typed.Binary: "\xff"} {
		highest := typed.OfBytes([]byte(strings.Repeat(last, 17)))
		manifest, footer := boundsOf(t, typed.Type{Kind: kind}, typed.OfBytes(nil), highest)
		if manifest != "..none" || footer != "none..none" {
			t.Errorf("the lowest and the highest %s: got %s and %s", kind, manifest, footer)
		}
	}
}

func compareValues(kind typed.Kind, a, b typed.Value) int {
	unscaled := func(b []byte) *big.Int {
		i := new(big.Int).SetBytes(b)
		return i.Sub(i, new(big.Int).Lsh(big.NewInt(int64(b[0]>>7)), uint(8*len(b))))
	}
	switch kind {
	case typed.Decimal:
		return unscaled(a.Bytes).Cmp(unscaled(b.Bytes))
	case typed.Float, typed.Double:
		return cmp.Or(cmp.Compare(a.Float(), b.Float()), cmp.Compare(a.Int, b.Int))
	}
	return cmp.Or(cmp.Compare(a.Int, b.Int), bytes.Compare(a.Bytes, b.Bytes))
}

func icebergForm(kind typed.Kind, v typed.Value) []byte {
	switch kind {
	case typed.Boolean:
		return []byte{byte(v.Int)}
	case typed.Int, typed.Date:
		return binary.LittleEndian.AppendUint32(nil, uint32(v.Int))
	case typed.Float:
		return binary.LittleEndian.AppendUint32(nil, math.Float32bits(float32(v.Float())))
	case typed.Decimal, typed.String, typed.Binary:
		return v.Bytes
	}
	return binary.LittleEndian.AppendUint64(nil, uint64(v.Int))
}

func checkColumn(t *testing.T, f typed.Field, values []typed.Value, got datafile.Column) {
	want, kind := datafile.Column{ID: f.ID}, f.Type.Kind
	slices.SortFunc(values, func(a, b typed.Value) int {
		if !a.Valid || !b.Valid {
			return cmp.Compare(typed.OfBool(a.Valid).Int, typed.OfBool(b.Valid).Int)
		}
		return compareValues(kind, a, b)
	})
	for _, v := range values {
		if !v.Valid {
			want.Nulls++
		} else if (kind == typed.Float || kind == typed.Double) && math.IsNaN(v.Float()) {
			want.NaNs++
		} else if want.Upper = icebergForm(kind, v); want.Lower == nil {
			want.Lower = want.Upper
		}
	}
	if want.NaNs > 0 {
		want.Lower, want.Upper = nil, nil
	} else if (kind == typed.Float || kind == typed.Double) && want.Lower != nil {
		want.Lower = bytes.Clone(want.Lower)
		setSignOfZero(want.Lower, signBit)
		setSignOfZero(want.Upper, 0)
	}
	fits := func(b []byte) bool { return len(b) <= maxBoundBytes && (kind != typed.String || utf8.Valid(b)) }
	if !fits(want.Lower) && fits(got.Lower) && bytes.HasPrefix(want.Lower, got.Lower) {
		want.Lower = got.Lower
	}
	if !fits(want.Upper) && fits(got.Upper) && (got.Upper == nil || bytes.Compare(got.Upper, want.Upper) > 0) {
		want.Upper = got.Upper
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s: got %+v, want %+v", kind, got, want)
	}
}

// checkColumns returns the statistics that follow those of a struct's fields. A null struct is a nil row.
func checkColumns(t *testing.T, of typed.Type, rows [][]typed.Value, got []datafile.Column) []datafile.Column {
	for i, f := range of.Fields {
		values, inner := make([]typed.Value, len(rows)), make([][]typed.Value, len(rows))
		for r, row := range rows {
			if row != nil {
				values[r], inner[r] = row[i], row[i].Items
			}
		}
		if f.Type.Kind == typed.Struct {
			got = checkColumns(t, f.Type, inner, got)
		} else if !f.Type.Kind.Nested() {
			checkColumn(t, f, values, got[0])
			got = got[1:]
		}
	}
	return got
}

func TestStatisticsDescribeRandomRows(t *testing.T) {
	eachSeed(t, func(t *testing.T, seed uint64) {
		schema, rows := parquettest.Random(seed, 1+int(seed%12))
		_, stats := finish(smallWriter(schema, seed), rows...)
		if rest := checkColumns(t, schema, rows, stats.Columns); len(rest) > 0 {
			t.Errorf("statistics of unknown columns: %+v", rest)
		}
	})
}

func TestOnlyTheFirstColumnsAreReported(t *testing.T) {
	_, stats := finish(NewWriter(flat(slices.Repeat([]typed.Kind{typed.Int}, 150)...)), make([]typed.Value, 150))
	if len(stats.Columns) != 100 || stats.Columns[99].ID != 100 {
		t.Errorf("got %+v", stats.Columns)
	}
}
