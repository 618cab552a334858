package node

import (
	"ottla/group/runtime"
	"ottla/internal/base/mem"
	"ottla/internal/feature"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/replica"
)

// compressedWith returns the log of a coordinator that writes with the codec that Kafka numbers so.
// Any other number means no compression; config.Caveats reports it.
func compressedWith(codec int64, l *replica.LeaderLog) runtime.PartitionLog {
	if codec < int64(batch.Gzip) || codec > int64(batch.Zstd) {
		return l
	}
	c := log.ConfigFrom(config.Values{Override: map[string]string{"compression.type": batch.Codec(codec).String()}})
	return &compressingLog{LeaderLog: l, codec: c.Codec, level: c.Level}
}

// compressingLog compresses the batches of a coordinator, at the codec's default level.
type compressingLog struct {
	*replica.LeaderLog
	codec batch.Codec
	level int
}

// Append writes a large batch uncompressed if compression makes it grow, because the coordinator has
// sized it to fit its limit.
func (l *compressingLog) Append(records []byte, guard log.Guard) (protocol.Offset, error) {
	compressed, err := batch.Recompress(records, l.codec, l.level, len(records))
	if err != nil {
		return protocol.NoOffset, err
	}
	if len(compressed) > max(len(records), smallBatch) {
		compressed = records
	}
	return l.LeaderLog.Append(compressed, guard)
}

// smallBatch is a size in bytes up to which a batch may grow by compression.
const smallBatch = 64 << 10

// The limits of one write of a coordinator, in bytes. The followers of every release can fetch the largest.
const (
	defaultMaxWrite = 32 << 20
	largestMaxWrite = 100 << 20
)

// maxWrite returns a function that reads the limit of one write to a coordinator's topic. The topic's own
// max.message.bytes sets it. The broker's message.max.bytes is meant for producers, so it can only raise it.
func maxWrite(host *feature.Host, topic string) func() int {
	return func() int {
		values := host.ConfigIn(host.Image(), config.Topic, topic)
		limit := values.Int("max.message.bytes")
		if _, set := values.Override["max.message.bytes"]; !set {
			limit = max(limit, mem.Share(16, defaultMaxWrite))
		}
		return int(min(max(limit, runtime.DefaultMaxBatch), largestMaxWrite))
	}
}
