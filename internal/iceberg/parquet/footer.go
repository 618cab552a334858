package parquet

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"ottla/internal/iceberg/datafile"
	"ottla/internal/iceberg/parquet/thrift"
	"ottla/internal/registry/typed"
)

const (
	magic        = "PAR1"
	trailerBytes = 4 + len(magic) // with the footer's length
	// Java's reader distrusts the statistics of a writer whose name does not have this form.
	createdBy = "ottla version 1.0.0 (build 1)"

	checksumKey    = "ottla.crc32c"
	blankChecksum  = "00000000"
	checksumPrefix = checksumKey + "\x18\x08" // with Thrift's header of the value

	maxReportedColumns = datafile.MaxColumns
)

// footer describes the row groups that have ended.
type footer struct {
	rows     int64
	starts   []int64
	groups   thrift.Encoder
	reported []reportedColumn
}

// reportedColumn is a column whose statistics go into the table's manifests.
type reportedColumn struct {
	format
	id      int32
	index   int
	summary summary
}

func (f *footer) held() int64 { return sizeOf(f.starts) + sizeOf(f.groups.Out) + sizeOf(f.reported) }

// addGroup describes the chunks of columns, which follow each other from the file position start.
func (f *footer) addGroup(schema *typed.Type, columns []column, size groupSize, start int64) {
	if f.rows == 0 {
		f.reported = reportedColumns(schema)
	}
	for i := range f.reported {
		f.reported[i].summary.merge(&columns[f.reported[i].index].chunk.summary)
	}
	f.rows, f.starts = f.rows+size.rows, append(f.starts, start)
	e, next := &f.groups, start
	e.Struct(thrift.Item, func() { // RowGroup
		e.List(1, thrift.Struct, len(columns))
		eachLeaf(schema, func(l leaf) {
			encodeChunk(e, l, columns[0].chunk, next)
			next, columns = next+columns[0].chunk.compressed, columns[1:]
		})
		e.I64(2, size.uncompressed)
		e.I64(3, size.rows)
		e.I64(5, start)
		e.I64(6, size.compressed)
	})
}

func reportedColumns(schema *typed.Type) (reported []reportedColumn) {
	index := 0
	eachLeaf(schema, func(l leaf) {
		if l.maxRepetition == 0 && len(reported) < maxReportedColumns {
			reported = append(reported, reportedColumn{format: l.format, id: l.id, index: index})
		}
		index++
	})
	return reported
}

func encodeChunk(e *thrift.Encoder, l leaf, c *chunk, start int64) {
	e.Struct(thrift.Item, func() { // ColumnChunk
		e.I64(2, 0)          // file_offset, which is required and deprecated
		e.Struct(3, func() { // ColumnMetaData
			e.I32(1, int(l.physical))
			e.List(2, thrift.I32, 2)
			e.I32(thrift.Item, encodingPlain)
			e.I32(thrift.Item, encodingRLE)
			e.List(3, thrift.Binary, len(l.path))
			for _, name := range l.path {
				e.Binary(thrift.Item, name)
			}
			e.I32(4, compression)
			e.I64(5, c.entries)
			e.I64(6, c.uncompressed)
			e.I64(7, c.compressed)
			e.I64(9, start)
			e.Struct(12, func() { encodeStatistics(e, l.format, &c.summary) })
		})
	})
}

func encodeStatistics(e *thrift.Encoder, f format, s *summary) {
	e.I64(3, s.nulls)
	if lower, upper := s.parquetBounds(f); upper != nil {
		e.Binary(5, string(upper))
		e.Binary(6, string(lower))
		e.Bool(7, s.highest.isExact())
		e.Bool(8, s.lowest.isExact())
	}
}

// encode returns the end of a file whose earlier bytes have the checksum sum.
func (f *footer) encode(schema *typed.Type, sum uint32) []byte {
	e, columns := new(thrift.Encoder), countLeaves(schema)
	e.Struct(thrift.Item, func() { // FileMetaData
		encodeSchema(e, schema)
		e.I64(3, f.rows)
		e.List(4, thrift.Struct, len(f.starts))
		e.Out = append(e.Out, f.groups.Out...)
		e.List(5, thrift.Struct, 1)
		e.Struct(thrift.Item, func() { // KeyValue
			e.Binary(1, checksumKey)
			e.Binary(2, blankChecksum)
		})
		e.Binary(6, createdBy)
		e.List(7, thrift.Struct, columns)
		for range columns {
			e.Choice(thrift.Item, 1) // ColumnOrder: TYPE_ORDER
		}
	})
	end := append(binary.LittleEndian.AppendUint32(e.Out, uint32(len(e.Out))), magic...)
	copy(findChecksum(sum, end))
	return end
}

// findChecksum returns the part of a file's end that holds the checksum, or nil, and what it should hold. The bytes
// before end have the checksum sum.
func findChecksum(sum uint32, end []byte) (place, want []byte) {
	at := bytes.LastIndex(end, []byte(checksumPrefix))
	from := at + len(checksumPrefix)
	to := from + len(blankChecksum)
	if at < 0 || to > len(end) {
		return nil, nil
	}
	return end[from:to], fmt.Appendf(nil, "%08x", updateChecksum(updateChecksum(sum, end[:from]), end[to:]))
}

// Verify checks the checksum of a file that this package wrote.
func Verify(content []byte) error {
	_, _, err := cutFooter(content)
	return err
}

// cutFooter verifies a file's checksum, and returns its pages and its FileMetaData.
func cutFooter(content []byte) (pages, metadata []byte, err error) {
	end := len(content) - trailerBytes
	if end < len(magic) || !bytes.HasPrefix(content, []byte(magic)) || !bytes.HasSuffix(content, []byte(magic)) {
		return nil, nil, errors.New("it is truncated, or not a Parquet file")
	}
	start := int64(end) - int64(binary.LittleEndian.Uint32(content[end:]))
	if start < int64(len(magic)) {
		return nil, nil, errors.New("it is corrupt: the footer is longer than the file")
	}
	switch found, want := findChecksum(updateChecksum(0, content[:start]), content[start:]); {
	case found == nil:
		return nil, nil, errors.New("it is corrupt, or another program wrote it: the footer has no " + checksumKey)
	case !bytes.Equal(found, want):
		return nil, nil, fmt.Errorf("it is corrupt: its checksum is %q, but the footer says %q", want, found)
	}
	return content[len(magic):start], content[start:end], nil
}

func (f *footer) stats(size int64) datafile.Stats {
	stats := datafile.Stats{Size: size, Rows: f.rows, RowGroups: f.starts}
	for _, c := range f.reported {
		lower, upper := c.summary.icebergBounds(c.format)
		stats.Columns = append(stats.Columns,
			datafile.Column{ID: c.id, Nulls: c.summary.nulls, NaNs: c.summary.nans, Lower: lower, Upper: upper})
	}
	return stats
}
