package node

import (
	"ottla/group/runtime"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/replica"
)

// compressedWith returns the log of a coordinator that writes with the codec that Kafka numbers so.
// Any other number means no compression; config.Caveats reports it.
func compressedWith(codec int64, l *replica.Leadership) runtime.PartitionLog {
	if codec < int64(batch.Gzip) || codec > int64(batch.Zstd) {
		return l
	}
	c := log.ConfigFrom(config.Values{Override: map[string]string{"compression.type": batch.Codec(codec).String()}})
	return &compressingLog{Leadership: l, codec: c.Codec, level: c.Level}
}

// compressingLog compresses the batches of a coordinator, at the codec's default level.
type compressingLog struct {
	*replica.Leadership
	codec batch.Codec
	level int
}

// Append writes a large batch uncompressed if compression makes it grow, because the coordinator has
// sized it to fit max.message.bytes.
func (l *compressingLog) Append(records []byte, guard log.Guard) (protocol.Offset, error) {
	compressed, err := batch.Recompress(records, l.codec, l.level, len(records))
	if err != nil {
		return protocol.NoOffset, err
	}
	if len(compressed) > max(len(records), smallBatch) {
		compressed = records
	}
	return l.Leadership.Append(compressed, guard)
}

// smallBatch is a size in bytes up to which a batch may grow by compression.
const smallBatch = 64 << 10
