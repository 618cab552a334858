// Package parquet writes, merges and reads the data files of Iceberg tables.
//
// It writes one small dialect of Parquet: version 1 data pages that begin with a row, PLAIN values, levels as RLE
// runs without bit packing, and the types that Iceberg's specification prescribes. So two pages can be joined by
// joining their levels and their values, and a merge never assembles rows.
//
// A Writer splits each row among the open pages of its columns. A full page is summarised for the statistics,
// compressed, and stored in pooled blocks. The file is a list of slices of those blocks, so the end of a row group
// copies nothing.
//
// Pages use Snappy, because the broker's CPU is dearer than the store's space: on JSON, Zstandard at its fastest
// saves two fifths of the size, and takes more than three times as long.
//
// Parquet has checksums only for the bodies of pages. A merge replaces its input, so it must also notice corrupt
// headers and footers: the footer's property ottla.crc32c covers every other byte of the file.
package parquet

import (
	"io"
	"unsafe"

	"ottla/internal/iceberg/datafile"
	"ottla/internal/registry/typed"
)

// limits say when a page or a row group is full.
type limits struct {
	pageBytes   int   // before compression
	pageEntries int   // values and nulls
	groupBytes  int64 // with full pages compressed
}

// maxCompression bounds what a reader gets from one row group, as a multiple of limits.groupBytes.
const maxCompression = 16

// Writer builds one file in memory. Only one goroutine may use it at a time.
type Writer struct {
	schema  typed.Type
	limits  limits
	columns []column
	buffers buffers // of the open pages
	group   groupSize
	footer  footer
	file    file
	index   datafile.Index
}

// groupSize is the size of a row group, without its open pages.
type groupSize struct{ rows, compressed, uncompressed int64 }

// NewWriter returns a Writer for rows of schema, which is a struct.
func NewWriter(schema typed.Type) *Writer {
	w := &Writer{schema: schema, columns: make([]column, 0, countLeaves(&schema))}
	// A page's last row usually fits into a buffer of 256 KiB.
	w.limits = limits{pageBytes: 240 << 10, pageEntries: 1 << 17, groupBytes: 16 << 20}
	eachLeaf(&schema, func(l leaf) { w.columns = append(w.columns, column{format: l.format}) })
	w.file.add([]byte(magic))
	return w
}

// Append copies a row, which has a value for each field of the schema. Required fields must not be null. The caller
// bounds the row: each item of a list or map costs an entry in every column below it, even if the item is null.
func (w *Writer) Append(row []typed.Value) {
	w.splitFields(w.schema.Fields, row, 0, position{})
	w.group.rows++
	if w.groupBytes(groupSize{}) >= w.limits.groupBytes {
		w.endGroup()
	}
}

// groupBytes returns what counts towards the limit if the open row group grows by more.
func (w *Writer) groupBytes(more groupSize) int64 {
	return w.buffers.used +
		max(w.group.compressed+more.compressed, (w.group.uncompressed+more.uncompressed)/maxCompression)
}

// Size returns the bytes of memory that the Writer holds.
func (w *Writer) Size() int64 {
	return int64(unsafe.Sizeof(*w)) + sizeOf(w.columns) + w.buffers.held + w.footer.held() + w.file.held() +
		sizeOf(w.index)
}

func sizeOf[T any](s []T) int64 { return int64(cap(s)) * int64(unsafe.Sizeof(s[0])) }

// Finish completes the file, which goroutines may read until Close. Only Size and Close may follow it.
func (w *Writer) Finish() (io.ReaderAt, datafile.Stats) {
	w.endGroup()
	w.endIndex()
	w.file.add(w.file.store(nil, w.footer.encode(&w.schema, w.file.checksum))...)
	stats := w.footer.stats(w.file.size)
	w.columns, w.buffers, w.footer = nil, buffers{}, footer{}
	return &w.file, stats
}

// Close frees the Writer's memory, and makes reads of its file fail. It may be called more than once.
func (w *Writer) Close() {
	w.columns, w.buffers, w.footer = nil, buffers{}, footer{}
	w.index = nil
	w.file.close()
}

// endPage compresses and stores the column's open page.
func (w *Writer) endPage(c *column) {
	if c.entries == 0 {
		return
	}
	z := getCodec()
	defer z.release()
	p := c.takePage(&w.buffers)
	stored, uncompressed := z.encodePage(c.format, p)
	w.addPage(c, storedPage{stored, p.entries, uncompressed, summarize(c.format, p)})
}

func (w *Writer) addPage(c *column, p storedPage) {
	if c.chunk == nil {
		c.chunk = new(chunk)
		w.buffers.held += int64(unsafe.Sizeof(chunk{}))
	}
	c.chunk.pieces = w.file.store(c.chunk.pieces, p.bytes)
	c.chunk.entries += int64(p.entries)
	c.chunk.compressed += int64(len(p.bytes))
	c.chunk.uncompressed += int64(p.uncompressed)
	c.chunk.summary.merge(&p.summary)
	w.group.compressed += int64(len(p.bytes))
	w.group.uncompressed += int64(p.uncompressed)
}

func (w *Writer) endGroup() {
	if w.group.rows == 0 {
		return
	}
	for i := range w.columns {
		w.endPage(&w.columns[i])
	}
	w.footer.addGroup(&w.schema, w.columns, w.group, w.file.size)
	for i := range w.columns {
		c := &w.columns[i]
		w.file.add(c.chunk.pieces...)
		c.dropBuffersOver(4*c.chunk.uncompressed, &w.buffers)
		*c.chunk = chunk{}
	}
	w.group = groupSize{}
}
