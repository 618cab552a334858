package checkpoint

import (
	"encoding/binary"
	"hash/crc32"
	"path"

	"ottla/log/vfs"
	"ottla/protocol"
)

// ArrivalsName is the file of a partition directory that says when its records arrived. All numbers are
// big-endian:
//
//	0  CRC-32C of the topic id and the rest   4
//	4  version, 1                             4
//	8  spans, ascending                      36 each: end offset 8, leader epoch 4, first time 8, last time 8,
//	                                                  lateness 8
const ArrivalsName = "ottla-arrivals"

const arrivalsVersion, arrivalsHeadSize, arrivalSize = 1, 8, 36

// ArrivalSpan says that the records from the previous span's End up to its own arrived between two Unix times.
type ArrivalSpan struct {
	End             protocol.Offset
	Epoch           protocol.LeaderEpoch // of the record before End
	FirstMs, LastMs int64
	LateMs          int64 // see log.Arrival
}

func arrivalsCRC(id protocol.TopicID, b []byte) uint32 {
	table := crc32.MakeTable(crc32.Castagnoli)
	return crc32.Update(crc32.Checksum(id[:], table), table, b[4:])
}

// ReadArrivals reads the file in a partition directory. An empty one has no spans, and that of another
// topic is ErrMalformed.
func ReadArrivals(fsys vfs.FS, dir string, id protocol.TopicID) (spans []ArrivalSpan, err error) {
	b, err := read(fsys, dir, ArrivalsName, maxTable)
	if err != nil || len(b) == 0 {
		return nil, err
	}
	be := binary.BigEndian
	if len(b)%arrivalSize != arrivalsHeadSize || be.Uint32(b) != arrivalsCRC(id, b) ||
		be.Uint32(b[4:]) != arrivalsVersion {
		return nil, malformed("%s has a wrong size, CRC or version", path.Join(dir, ArrivalsName))
	}
	for b = b[arrivalsHeadSize:]; len(b) > 0; b = b[arrivalSize:] {
		spans = append(spans, ArrivalSpan{
			End: protocol.Offset(be.Uint64(b)), Epoch: protocol.LeaderEpoch(be.Uint32(b[8:])),
			FirstMs: int64(be.Uint64(b[12:])), LastMs: int64(be.Uint64(b[20:])), LateMs: int64(be.Uint64(b[28:])),
		})
	}
	return spans, nil
}

// DraftArrivals returns the draft of the file in a partition directory.
func DraftArrivals(dir string, id protocol.TopicID, spans []ArrivalSpan) Draft {
	be, b := binary.BigEndian, make([]byte, arrivalsHeadSize, arrivalsHeadSize+len(spans)*arrivalSize)
	for _, s := range spans {
		b = be.AppendUint32(be.AppendUint64(b, uint64(s.End)), uint32(s.Epoch))
		b = be.AppendUint64(be.AppendUint64(b, uint64(s.FirstMs)), uint64(s.LastMs))
		b = be.AppendUint64(b, uint64(s.LateMs))
	}
	be.PutUint32(b[4:], arrivalsVersion)
	be.PutUint32(b, arrivalsCRC(id, b))
	return Draft{path.Join(dir, ArrivalsName), b}
}
