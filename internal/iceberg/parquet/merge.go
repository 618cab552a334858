package parquet

import (
	"bytes"
	"errors"
	"fmt"

	"ottla/internal/iceberg/parquet/thrift"
)

// checkedGroup is a row group whose pages have all been decoded once.
type checkedGroup struct {
	size   groupSize
	chunks [][]storedPage
}

// AppendFile copies all rows of a file that this package wrote with the same schema. It joins small pages and row
// groups, and does not compress large pages again. After an error the Writer is as it was.
func (w *Writer) AppendFile(content []byte) error {
	z := getCodec()
	defer z.release()
	groups, err := w.checkFile(z, content)
	if err != nil {
		return fmt.Errorf("cannot merge the Parquet file: %w", err)
	}
	for _, g := range groups {
		w.appendGroup(z, g)
	}
	return nil
}

func (w *Writer) checkFile(z *codec, content []byte) (groups []checkedGroup, err error) {
	pages, encoded, err := cutFooter(content)
	if err != nil {
		return nil, err
	}
	var schema thrift.Encoder
	if encodeSchema(&schema, &w.schema); !bytes.HasPrefix(encoded, schema.Out) {
		return nil, errors.New("it has another schema")
	}
	metadata, _, err := thrift.Parse(encoded)
	if err != nil {
		return nil, fmt.Errorf("footer: %w", err)
	}
	rows := metadata.Field(3).Int()                   // num_rows
	for i, group := range metadata.Field(4).Items() { // row_groups
		g, err := w.checkGroup(z, pages, group.Field(3).Int()) // num_rows
		if err != nil {
			return nil, fmt.Errorf("row group %d: %w", i, err)
		}
		groups, pages, rows = append(groups, g), pages[g.size.compressed:], rows-g.size.rows
	}
	if len(pages) > 0 || rows != 0 {
		return nil, errors.New("its row groups do not add up to the file")
	}
	return groups, nil
}

// checkGroup reads the row group at the start of pages. Sizes and statistics come from the pages, not the footer.
func (w *Writer) checkGroup(z *codec, pages []byte, rows int64) (checkedGroup, error) {
	g := checkedGroup{groupSize{rows: rows}, make([][]storedPage, len(w.columns))}
	for i := range w.columns {
		f, found := w.columns[i].format, int64(0)
		for found < rows {
			p, err := z.decodePage(f, pages)
			if err != nil {
				return g, fmt.Errorf("column %d, page %d: %w", i, len(g.chunks[i]), err)
			}
			stored := storedPage{pages[:p.compressed], p.entries, p.uncompressed, summarize(f, p.page)}
			g.chunks[i], pages, found = append(g.chunks[i], stored), pages[p.compressed:], found+int64(p.rows)
			g.size.compressed += int64(p.compressed)
			g.size.uncompressed += int64(p.uncompressed)
		}
		if found != rows {
			return g, fmt.Errorf("column %d has %d rows, but the footer says %d", i, found, rows)
		}
	}
	return g, nil
}

func (w *Writer) appendGroup(z *codec, g checkedGroup) {
	if w.groupBytes(g.size) > w.limits.groupBytes*3/2 {
		w.endGroup()
	}
	for i, pages := range g.chunks {
		for _, p := range pages {
			w.appendPage(z, &w.columns[i], p)
		}
	}
	w.group.rows += g.size.rows
	if w.groupBytes(groupSize{}) >= w.limits.groupBytes {
		w.endGroup()
	}
}

func (w *Writer) appendPage(z *codec, c *column, p storedPage) {
	if p.uncompressed >= w.limits.pageBytes/4 || p.entries >= w.limits.pageEntries/4 {
		w.endPage(c)
		w.addPage(c, p)
		return
	}
	// Decoding a small page twice is cheaper than holding a whole file decoded.
	decoded, err := z.decodePage(c.format, p.bytes)
	if err != nil {
		panic("parquet: the content changed during AppendFile: " + err.Error())
	}
	if c.isFull(&w.limits) {
		w.endPage(c)
	}
	c.join(decoded.page, &w.buffers)
}
