package checkpoint

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path"

	"ottla/log/vfs"
	"ottla/protocol"
)

// CorruptRangesName is the file in a partition's directory that lists its corrupt ranges. It exists only if there are
// any.
const CorruptRangesName = "ottla-damage-checkpoint"

// CorruptRange is the offsets [From, To), at the bytes [Position, End) of the segment with base offset Base.
type CorruptRange struct {
	Base, From, To protocol.Offset
	Position, End  int64
}

// ReadCorruptRanges reads the file, a table of "base from to position end". A missing file lists nothing.
func ReadCorruptRanges(fsys vfs.FS, dir string) ([]CorruptRange, error) {
	data, err := read(fsys, dir, CorruptRangesName, maxTable)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var all []CorruptRange
	err = parseTable(data, 5, func(fields [][]byte) error {
		var n [5]int64
		for i := range n {
			var ok bool
			if n[i], ok = parseNumber(fields[i], math.MaxInt64); !ok {
				return malformed("number %q", fields[i])
			}
		}
		all = append(all, CorruptRange{protocol.Offset(n[0]), protocol.Offset(n[1]), protocol.Offset(n[2]), n[3], n[4]})
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", path.Join(dir, CorruptRangesName), err)
	}
	return all, nil
}

// WriteCorruptRanges durably replaces the file, or removes it if all is empty.
func WriteCorruptRanges(fsys vfs.FS, dir string, all []CorruptRange) error {
	if len(all) == 0 {
		err := fsys.Remove(path.Join(dir, CorruptRangesName))
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err == nil {
			err = fsys.SyncDir(dir)
		}
		return err
	}
	b := appendTableHead(nil, len(all))
	for _, d := range all {
		b = fmt.Appendf(b, "%d %d %d %d %d\n", d.Base, d.From, d.To, d.Position, d.End)
	}
	return replace(fsys, dir, CorruptRangesName, b)
}
