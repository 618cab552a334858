package parquet

// A data file of an upsert table has the index of its keys between the last page and the footer, where other
// readers do not look. The CRC-32C of the index follows it, so that it can be read without the rest of the file.

import (
	"encoding/binary"
	"errors"
	"slices"

	"ottla/internal/iceberg/datafile"
	"ottla/internal/registry/typed"
)

const indexChecksumBytes = 4

// ErrCorruptIndex is the error of ReadIndex that a retry will not cure.
var ErrCorruptIndex = errors.New("the index of its keys is missing or has a wrong checksum")

// AppendKeyed is Append for a file with an index. All rows of a file have a key, or none.
func (w *Writer) AppendKeyed(row []typed.Value, key datafile.Key) {
	w.index = w.index.Append(key)
	w.Append(row)
}

func (w *Writer) endIndex() {
	if len(w.index) > 0 {
		w.file.add(w.index, binary.LittleEndian.AppendUint32(nil, updateChecksum(0, w.index)))
	}
}

// ReadIndex reads the index of a file with two calls of read. It reuses the memory of buffer.
func ReadIndex(
	file datafile.Stats, buffer datafile.Index, read func(offset int64, into []byte) error,
) (datafile.Index, error) {
	var trailer [trailerBytes]byte
	end := file.Size - int64(trailerBytes)
	if err := read(end, trailer[:]); err != nil {
		return nil, err
	}
	size := file.Rows * datafile.KeyBytes
	start := end - int64(binary.LittleEndian.Uint32(trailer[:])) - indexChecksumBytes - size
	if start < 0 {
		return nil, ErrCorruptIndex
	}
	buffer = slices.Grow(buffer[:0], int(size+indexChecksumBytes))[:size+indexChecksumBytes]
	if err := read(start, buffer); err != nil {
		return nil, err
	}
	if binary.LittleEndian.Uint32(buffer[size:]) != updateChecksum(0, buffer[:size]) {
		return nil, ErrCorruptIndex
	}
	return buffer[:size], nil
}
