// Package typedtest prints types and values for the tests of the formats.
package typedtest

import (
	"fmt"
	"math/big"
	"slices"
	"strings"
	"time"

	"ottla/internal/registry/typed"
)

// Type returns a text such as struct<a:list<int>>.
func Type(t typed.Type) string {
	if t.Kind == typed.Decimal {
		return fmt.Sprintf("decimal(%d,%d)", t.Precision, t.Scale)
	}
	if !t.Kind.Nested() {
		return t.Kind.String()
	}
	parts := make([]string, len(t.Fields))
	for i, f := range t.Fields {
		if parts[i] = Type(f.Type); t.Kind == typed.Struct {
			parts[i] = f.Name + ":" + parts[i]
		}
	}
	return t.Kind.String() + "<" + strings.Join(parts, ",") + ">"
}

// Read returns the text of a payload's value, or of its error.
func Read(r typed.Reader, payload []byte) string {
	v, err := r.Read(payload, new(typed.Arena))
	if err != nil {
		return err.Error()
	}
	return Value(r.Type(), v)
}

// Value returns a text such as {a:[1 null] b:'x'}. Fields and entries are sorted, and null fields are left out.
func Value(t typed.Type, v typed.Value) string {
	var parts []string
	switch {
	case !v.Valid:
		return "null"
	case t.Kind == typed.List:
		for _, item := range v.Items {
			parts = append(parts, Value(t.Fields[0].Type, item))
		}
		return fmt.Sprint(parts)
	case t.Kind == typed.Map:
		for pair := range slices.Chunk(v.Items, 2) {
			parts = append(parts, Value(t.Fields[0].Type, pair[0])+":"+Value(t.Fields[1].Type, pair[1]))
		}
		return Braces(parts)
	case t.Kind == typed.Struct:
		for i := range max(len(t.Fields), len(v.Items)) { // panics unless they are equally long
			if f := t.Fields[i]; v.Items[i].Valid {
				parts = append(parts, f.Name+":"+Value(f.Type, v.Items[i]))
			}
		}
		return Braces(parts)
	}
	return scalar(t, v)
}

// Braces sorts and joins the parts of a struct or a map as Value does.
func Braces(parts []string) string {
	slices.Sort(parts)
	return "{" + strings.Join(parts, " ") + "}"
}

func scalar(t typed.Type, v typed.Value) string {
	switch t.Kind {
	case typed.Boolean:
		return [...]string{"false", "true"}[v.Int]
	case typed.Float, typed.Double:
		return fmt.Sprint(v.Float())
	case typed.Decimal:
		n := new(big.Int).Lsh(big.NewInt(int64(v.Bytes[0]>>7)), uint(8*len(v.Bytes)))
		n.Sub(new(big.Int).SetBytes(v.Bytes), n)
		unit := new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(t.Scale)), nil)
		return new(big.Rat).SetFrac(n, unit).FloatString(t.Scale)
	case typed.Date:
		return time.Unix(v.Int*24*60*60, 0).UTC().Format(time.DateOnly)
	case typed.Timestamp, typed.TimestampTZ:
		return time.UnixMicro(v.Int).UTC().Format(time.RFC3339Nano)
	case typed.String:
		return "'" + string(v.Bytes) + "'"
	case typed.Binary:
		return fmt.Sprintf("0x%x", v.Bytes)
	}
	return fmt.Sprint(v.Int)
}
