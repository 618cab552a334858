package connect

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"ottla/internal/registry/schema"
	"ottla/internal/registry/typed"
)

const (
	decimalName = "org.apache.kafka.connect.data.Decimal"
	// BitsName is Debezium's name for the types bit and varbit.
	BitsName = "io.debezium.data.Bits"

	// PostgreSQL's infinity is beyond these, and every finite time of a database within them.
	maxDays, maxMicros = 100_000_000, 9e18
	// maxDecimalBytes and maxScale bound the text that a few bytes can stand for.
	maxDecimalBytes, maxScale = 1024, 1024
)

// conversion changes a value that is not null, in place.
type conversion func(v *typed.Value, arena *typed.Arena) error

// WithLogicalTypes returns a reader that gives dates, timestamps and decimals their own kinds. Times of day stay
// integers, because Spark cannot read a table with Iceberg's type for them.
func WithLogicalTypes(r typed.Reader) typed.Reader {
	t, convert := plan(r.Type())
	if convert == nil {
		return r
	}
	return &logicalReader{r, t, convert}
}

type logicalReader struct {
	inner   typed.Reader
	typ     typed.Type
	convert conversion
}

func (r *logicalReader) Type() typed.Type { return r.typ }

func (r *logicalReader) Read(payload []byte, arena *typed.Arena) (typed.Value, error) {
	root, err := arena.Values(1)
	if err != nil {
		return typed.Value{}, err
	}
	if root[0], err = r.inner.Read(payload, arena); err == nil && root[0].Valid {
		err = r.convert(&root[0], arena)
	}
	return root[0], err
}

// plan returns a nil conversion if the type stays as it is.
func plan(t typed.Type) (typed.Type, conversion) {
	if logical, convert := logicalType(t); convert != nil {
		return logical, convert
	}
	t.Fields = slices.Clone(t.Fields)
	parts, changed := make([]conversion, len(t.Fields)), false
	for i := range t.Fields {
		f := &t.Fields[i]
		unit := string(f.Type.Unit)
		f.Type, parts[i] = plan(f.Type)
		if parts[i] != nil && f.Doc == unit {
			f.Doc = ""
		}
		changed = changed || parts[i] != nil
	}
	if !changed {
		return t, nil
	}
	return t, func(v *typed.Value, arena *typed.Arena) error {
		for i := range v.Items {
			at, item := i%len(parts), &v.Items[i]
			if parts[at] == nil || !item.Valid {
				continue
			}
			if err := parts[at](item, arena); err != nil && arena.Lenient {
				*item = typed.Value{}
			} else if err != nil {
				return fmt.Errorf("%s: %w", t.Fields[at].Name, err)
			}
		}
		return nil
	}
}

func logicalType(t typed.Type) (typed.Type, conversion) {
	if t.Connect == nil {
		return t, nil
	}
	stored := t.Kind.String()
	if t.Kind == typed.Int {
		stored = "long"
	}
	switch stored + " " + t.Connect.Name {
	case "long io.debezium.time.Date", "long org.apache.kafka.connect.data.Date":
		return typed.Type{Kind: typed.Date}, scaled(1, maxDays)
	case "long io.debezium.time.Timestamp":
		return typed.Type{Kind: typed.Timestamp}, scaled(1000, maxMicros)
	case "long org.apache.kafka.connect.data.Timestamp":
		return typed.Type{Kind: typed.TimestampTZ}, scaled(1000, maxMicros)
	case "long io.debezium.time.MicroTimestamp":
		return typed.Type{Kind: typed.Timestamp}, scaled(1, maxMicros)
	case "long io.debezium.time.NanoTimestamp":
		return typed.Type{Kind: typed.Timestamp}, fromNanos
	case "string io.debezium.time.ZonedTimestamp":
		return typed.Type{Kind: typed.TimestampTZ}, fromText(time.RFC3339, time.Microsecond)
	case "string io.debezium.time.IsoTimestamp":
		return typed.Type{Kind: typed.Timestamp}, fromText(time.RFC3339, time.Microsecond)
	case "string io.debezium.time.IsoDate":
		return typed.Type{Kind: typed.Date}, fromText("2006-01-02Z", 24*time.Hour)
	case "binary " + decimalName, "string " + decimalName:
		return decimalType(t)
	case "struct io.debezium.data.VariableScaleDecimal":
		return typed.Type{Kind: typed.String, Connect: t.Connect}, fromVariableScale(t)
	}
	return t, nil
}

func scaled(factor, limit int64) conversion {
	return func(v *typed.Value, _ *typed.Arena) error {
		if v.Int > limit/factor || v.Int < -limit/factor {
			return fmt.Errorf("the time %d is infinite or out of range", v.Int)
		}
		v.Int *= factor
		return nil
	}
}

func fromNanos(v *typed.Value, arena *typed.Arena) error {
	const infinity, minusInfinity = 9223372036825200000, -9223372036832400000 // as PostgreSQL's driver has them
	if v.Int == infinity || v.Int == minusInfinity {
		return errors.New("the time is infinite")
	}
	*v = arena.Timestamp(time.Unix(0, v.Int).UTC())
	return nil
}

func fromText(layout string, unit time.Duration) conversion {
	return func(v *typed.Value, arena *typed.Arena) error {
		t, err := time.Parse(layout, string(v.Bytes))
		if err != nil {
			return fmt.Errorf("the time %.50q is infinite or malformed", v.Bytes)
		}
		*v = typed.OfInt(arena.Timestamp(t).Int / unit.Microseconds())
		return nil
	}
}

var (
	errLongDecimal = errors.New("the decimal has no digits, or too many")
	errMuchText    = errors.New("the record's decimals make too much text")
)

// decimalType is for what a format has left as text or bytes. Confluent's Avro converter gives 64 digits to a
// decimal without a precision.
func decimalType(t typed.Type) (typed.Type, conversion) {
	decimal, ok := typed.ParseDecimal(t.Connect.Precision, t.Connect.Scale)
	if !ok {
		return typed.Type{Kind: typed.String}, fromLongDecimal(t)
	}
	return decimal, func(v *typed.Value, arena *typed.Arena) (err error) {
		if len(v.Bytes) > maxDecimalBytes {
			return errLongDecimal
		}
		if t.Kind == typed.Binary {
			*v, err = arena.Decimal(&decimal, string(typed.AppendDigits(nil, v.Bytes)), -decimal.Scale)
			return err
		}
		whole, fraction, _ := strings.Cut(string(v.Bytes), ".")
		if strings.Trim(strings.TrimPrefix(whole, "-")+fraction, "0123456789") != "" {
			return fmt.Errorf("%.50q is not a decimal", v.Bytes)
		}
		*v, err = arena.Decimal(&decimal, whole+fraction, -len(fraction))
		return err
	}
}

// fromVariableScale gives text such as 12.50, because each of Iceberg's decimal columns has one scale.
func fromVariableScale(t typed.Type) conversion {
	scaleAt := slices.IndexFunc(t.Fields, func(f typed.Field) bool { return f.Name == "scale" })
	valueAt := slices.IndexFunc(t.Fields, func(f typed.Field) bool { return f.Type.Kind == typed.Binary })
	if scaleAt < 0 || valueAt < 0 {
		return nil
	}
	return func(v *typed.Value, arena *typed.Arena) error {
		if !v.Items[scaleAt].Valid {
			return errors.New("the decimal has no scale")
		}
		return setDecimalText(v, v.Items[valueAt].Bytes, int(v.Items[scaleAt].Int), arena)
	}
}

// fromLongDecimal is for a precision or a scale that Iceberg lacks.
func fromLongDecimal(t typed.Type) conversion {
	scale, err := strconv.Atoi(t.Connect.Scale)
	if err != nil || (t.Kind == typed.String && t.Unit != typed.JSON) {
		return nil
	}
	return func(v *typed.Value, arena *typed.Arena) error {
		if t.Kind == typed.Binary {
			return setDecimalText(v, v.Bytes, scale, arena)
		}
		if v.Bytes[0] != '"' { // a number, and not base64
			return nil
		}
		var unscaled []byte
		if err := json.Unmarshal(v.Bytes, &unscaled); err != nil {
			return err
		}
		return setDecimalText(v, unscaled, scale, arena)
	}
}

func setDecimalText(v *typed.Value, unscaled []byte, scale int, arena *typed.Arena) error {
	if len(unscaled) == 0 || len(unscaled) > maxDecimalBytes || scale > maxScale || scale < -maxScale {
		return errLongDecimal
	}
	if arena.CountText(3*len(unscaled)+max(scale, -scale)) > schema.MaxDecodedBytes {
		return errMuchText
	}
	digits, negative := strings.CutPrefix(string(typed.AppendDigits(nil, unscaled)), "-")
	if scale <= 0 {
		digits += strings.Repeat("0", -scale)
	} else {
		digits = strings.Repeat("0", max(0, scale+1-len(digits))) + digits
		digits = digits[:len(digits)-scale] + "." + digits[len(digits)-scale:]
	}
	if negative {
		digits = "-" + digits
	}
	*v = typed.OfBytes([]byte(digits))
	return nil
}
