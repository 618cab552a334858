package table

// This file has the partition specs of a table. Each manifest belongs to one, and a new spec changes no file.

import (
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"ottla/internal/iceberg/datafile"
	"ottla/internal/registry/typed"
)

// Spec returns the partition spec for new files.
func (t *Table) Spec() datafile.Spec {
	if t.version == 0 {
		return datafile.Daily
	}
	return specOf(t.metadata.PartitionSpecs[t.metadata.DefaultSpecID])
}

func specOf(s PartitionSpec) datafile.Spec {
	if len(s.Fields) == 0 {
		return datafile.Spec{ID: datafile.NoSpec}
	}
	return datafile.Spec{ID: s.SpecID, Transform: s.Fields[0].Transform, SourceID: s.Fields[0].SourceID}
}

// specID returns the id of the spec with the field of wanted, and adds that spec if it is new. It serves only Next.
func (t *Table) specID(wanted datafile.Spec) int32 {
	m := &t.metadata
	for _, s := range m.PartitionSpecs {
		if specOf(s).HasFieldOf(wanted) {
			return s.SpecID
		}
	}
	added := PartitionSpec{SpecID: int32(len(m.PartitionSpecs)), Fields: []PartitionField{}}
	if wanted.Transform != "" {
		m.LastPartitionID++
		added.Fields = []PartitionField{{t.partitionName(wanted), wanted.Transform, wanted.SourceID, m.LastPartitionID}}
	}
	m.PartitionSpecs = append(slices.Clip(m.PartitionSpecs), added)
	return added.SpecID
}

// specIDOf returns the spec of the manifest for a file in p. It serves only Next.
func (t *Table) specIDOf(p datafile.Partition) int32 {
	if p.Spec == datafile.NoSpec {
		return t.specID(datafile.Spec{})
	}
	return p.Spec
}

// partitionName returns a name that no other column has or will get, because package columns reserves it.
func (t *Table) partitionName(s datafile.Spec) string {
	source := t.column(s.SourceID).Name
	name := source + "_" + s.Transform
	taken := slices.ContainsFunc(t.schema.Fields, func(f typed.Field) bool { return f.Name == name })
	switch {
	case s.Transform == "identity":
		return source
	case s.SourceID == datafile.TimestampID && !taken:
		return name
	}
	return "_partition_" + name
}

func (t *Table) column(id int32) typed.Field {
	return t.schema.Fields[slices.IndexFunc(t.schema.Fields, func(f typed.Field) bool { return f.ID == id })]
}

// partitionType converts the partitions of one spec to and from the forms that manifests have.
type partitionType struct {
	PartitionField
	specID int32
	kind   typed.Kind // 0 without a field
}

func (t *Table) partitionType(specID int32) partitionType {
	fields := t.metadata.PartitionSpecs[specID].Fields
	if len(fields) == 0 {
		return partitionType{specID: datafile.NoSpec}
	}
	p := partitionType{fields[0], specID, typed.Int}
	switch p.Transform {
	case "day":
		p.kind = typed.Date
	case "identity":
		p.kind = t.column(p.SourceID).Type.Kind
	}
	return p
}

// avroField returns the field of the record "partition", or "".
func (p partitionType) avroField() string {
	if p.kind == 0 {
		return ""
	}
	avroType := `"` + p.kind.String() + `"`
	if p.kind == typed.Date {
		avroType = `{"type":"int","logicalType":"date"}`
	}
	return fmt.Sprintf(`{"name":%q,"field-id":%d,"default":null,"type":["null",%s]}`, p.Name, p.FieldID, avroType)
}

func (p partitionType) toAvro(of datafile.Partition) map[string]any {
	var value any
	switch {
	case p.kind == 0:
		return map[string]any{}
	case of.Number == datafile.Null:
	case p.kind == typed.String:
		value = of.Text
	case p.kind == typed.Boolean:
		value = of.Number != 0
	case p.kind == typed.Long:
		value = of.Number
	default:
		value = int32(of.Number)
	}
	return map[string]any{p.Name: value}
}

func (p partitionType) fromAvro(record map[string]any) datafile.Partition {
	of := datafile.Partition{Spec: p.specID}
	switch value := record[p.Name].(type) {
	case string:
		of.Text = value
	case bool:
		of.Number = typed.OfBool(value).Int
	case int32:
		of.Number = int64(value)
	case int64:
		of.Number = value
	case time.Time:
		of.Number = value.Unix() / (24 * 60 * 60)
	default:
		of.Number = datafile.Null
	}
	return of
}

// toBound returns Iceberg's binary form of a partition that is not null.
func (p partitionType) toBound(of datafile.Partition) *[]byte {
	number := binary.LittleEndian.AppendUint64(nil, uint64(of.Number))
	switch p.kind {
	case typed.String:
		return new([]byte(of.Text))
	case typed.Boolean:
		return new(number[:1])
	case typed.Long:
		return &number
	}
	return new(number[:4])
}

func (p partitionType) fromBound(bound *[]byte) datafile.Partition {
	of := datafile.Partition{Spec: p.specID}
	switch {
	case bound == nil:
		of.Number = datafile.Null
	case p.kind == typed.String:
		of.Text = string(*bound)
	default:
		of.Number = datafile.IntegerOf(*bound)
	}
	return of
}

// partitionRange is the summary by which readers skip a manifest.
type partitionRange struct {
	ContainsNull bool    `avro:"contains_null"`
	ContainsNaN  bool    `avro:"contains_nan"`
	Lower        *[]byte `avro:"lower_bound"`
	Upper        *[]byte `avro:"upper_bound"`
}

// include widens the summary of a manifest.
func (p partitionType) include(m *manifest, of datafile.Partition) {
	if p.kind == 0 {
		return
	}
	if len(m.Partitions) == 0 {
		m.Partitions = []partitionRange{{}}
	}
	r := &m.Partitions[0]
	if of.Number == datafile.Null {
		r.ContainsNull = true
		return
	}
	if r.Lower == nil || of.Compare(p.fromBound(r.Lower)) < 0 {
		r.Lower = p.toBound(of)
	}
	if of.Compare(p.fromBound(r.Upper)) > 0 {
		r.Upper = p.toBound(of)
	}
}

// rangeOf returns the lowest and the highest partition in a manifest.
func (p partitionType) rangeOf(m manifest) (first, last datafile.Partition) {
	if p.kind == 0 {
		return datafile.Unpartitioned, datafile.Unpartitioned
	}
	r := m.Partitions[0]
	if r.ContainsNull {
		r.Lower = nil
	}
	return p.fromBound(r.Lower), p.fromBound(r.Upper)
}

// PartitionsBy reports whether any of the table's partition specs uses a column.
func (t *Table) PartitionsBy(columnID int32) bool {
	return slices.ContainsFunc(t.metadata.PartitionSpecs, func(s PartitionSpec) bool {
		return len(s.Fields) > 0 && s.Fields[0].SourceID == columnID
	})
}
