package datafile

import (
	"cmp"
	"math"
	"time"

	"ottla/internal/registry/typed"
)

const (
	// Null is the Number of the rows whose source column is null.
	Null = math.MinInt32
	// NoSpec stands for the table's partition spec without fields, which it gets when a file first needs it.
	NoSpec = -1

	maxTextBytes  = 128
	microsPerHour = int64(time.Hour / time.Microsecond)
)

// Partition is the partition of a table to which all rows of a file belong.
type Partition struct {
	Spec   int32  `json:"spec,omitempty"`
	Number int64  `json:"day"`            // the value, unless that is a string
	Text   string `json:"text,omitempty"` // the value, if that is a string
}

// Unpartitioned is the partition of a file that may have any rows. Readers skip it by its statistics alone.
var Unpartitioned = Partition{Spec: NoSpec, Number: Null}

// Compare orders the partitions of one spec.
func (p Partition) Compare(q Partition) int {
	return cmp.Or(cmp.Compare(p.Number, q.Number), cmp.Compare(p.Text, q.Text))
}

// Spec is a partition spec with at most one field.
type Spec struct {
	ID        int32  `json:"id"`
	Transform string `json:"transform"` // hour, day, month or identity; empty for NoSpec
	SourceID  int32  `json:"source_id"` // of a top-level column
}

// Daily is the spec of side tables, and of all tables below level 8.
var Daily = Spec{Transform: "day", SourceID: TimestampID}

// HasFieldOf reports whether two specs are equal but for their ids.
func (s Spec) HasFieldOf(other Spec) bool {
	return s.Transform == other.Transform && s.SourceID == other.SourceID
}

// Of returns the partition of a row whose source column has the value v.
func (s Spec) Of(kind typed.Kind, v *typed.Value) Partition {
	switch {
	case !v.Valid:
		return Partition{Spec: s.ID, Number: Null}
	case kind == typed.String && len(v.Bytes) > maxTextBytes:
		return Unpartitioned
	case kind == typed.String:
		return Partition{Spec: s.ID, Text: string(v.Bytes)}
	}
	n := v.Int
	if s.Transform != "identity" {
		n = s.period(kind, n)
	}
	if n <= Null || (n > math.MaxInt32 && kind != typed.Long) {
		return Unpartitioned
	}
	return Partition{Spec: s.ID, Number: n}
}

// period returns the hours, days or months since 1970 of a date or a timestamp.
func (s Spec) period(kind typed.Kind, n int64) int64 {
	if s.Transform == "hour" {
		return floorDivide(n, microsPerHour)
	}
	if kind != typed.Date {
		n = floorDivide(n, 24*microsPerHour)
	}
	if s.Transform == "day" {
		return n
	}
	year, month, _ := time.Unix(n*24*60*60, 0).UTC().Date()
	return int64(year-1970)*12 + int64(month-1)
}

func floorDivide(n, by int64) int64 {
	if n%by < 0 {
		return n/by - 1
	}
	return n / by
}
