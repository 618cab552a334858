package log

import (
	"math"
	"time"

	"ottla/log/batch"
	"ottla/protocol/config"
)

// Config is the configuration of one partition that is in force, with Kafka's names and units. It is never changed once a Log has it.
type Config struct {
	SegmentConfig
	CompactionConfig
	Durable                     bool  // ottla.durability is not "memory": the flusher works for every append
	FlushMessages, FlushMs      int64 // math.MaxInt64: never
	RetentionBytes, RetentionMs int64 // -1: no limit
	FileDeleteDelayMs           int64
	MaxMessageBytes             int
	MaxRecordBytes              int  // of a compressed batch, after decompression; 0: no limit
	TrustHeader                 bool // ottla.validation is "header"
	Compact, Delete             bool // cleanup.policy
	Recompress                  bool // compression.type is not "producer"
	Codec                       batch.Codec
	Level                       int // of Codec
	Timestamps                  batch.TimestampRule
	ProducerExpirationMs        int64 // producer.id.expiration.ms; 0: StoreOptions.ProducerExpiration
	Tiering                     Tiering
	Diskless                    Diskless
	// UntilFinished says that only AdvanceLogStart deletes records, and that their space is freed at once.
	UntilFinished bool
	Mirror        Mirror // see SetMirror
	Restoring     bool   // see SetRestoring
	// CompactionPaused keeps a tombstone until a copy of the topic has got it.
	CompactionPaused bool
	// TrustsTimestamps says that a node may run a release that counts ages from timestamps; see TrustTimestamps.
	TrustsTimestamps bool
}

// SegmentConfig says when a segment is rolled, and how dense its indexes are.
type SegmentConfig struct {
	SegmentBytes, SegmentMs, SegmentJitterMs int64
	SegmentIndexBytes, IndexIntervalBytes    int64
}

// CompactionConfig says when a compacted log is cleaned, and how long its tombstones stay.
type CompactionConfig struct {
	MinCleanableRatio                      float64
	MinCompactionLagMs, MaxCompactionLagMs int64
	DeleteRetentionMs                      int64
	KeepsLastTombstone                     bool // a tombstone or marker in the log's last batch stays
}

// ConfigFrom reads the topic configurations that a log follows.
func ConfigFrom(v config.Values) Config {
	c := Config{
		SegmentBytes: v.Int("segment.bytes"), SegmentJitterMs: v.Int("segment.jitter.ms"),
		SegmentMs:         max(v.Int("segment.ms"), 1), // log.roll.ms has no lower bound of its own
		SegmentIndexBytes: v.Int("segment.index.bytes"), IndexIntervalBytes: v.Int("index.interval.bytes"),
		Durable:       v.String("ottla.durability") != "memory",
		FlushMessages: v.Int("flush.messages"), FlushMs: v.Int("flush.ms"),
		RetentionBytes: v.Int("retention.bytes"), RetentionMs: v.Int("retention.ms"),
		FileDeleteDelayMs: v.Int("file.delete.delay.ms"),
		MaxMessageBytes:   int(v.Int("max.message.bytes")),
		MaxRecordBytes:    int(v.Int("max.decompressed.message.bytes")),
		TrustHeader:       v.String("ottla.validation") == "header",
		MinCleanableRatio: v.Float("min.cleanable.dirty.ratio"), DeleteRetentionMs: v.Int("delete.retention.ms"),
		MinCompactionLagMs: v.Int("min.compaction.lag.ms"), MaxCompactionLagMs: v.Int("max.compaction.lag.ms"),
		Timestamps: batch.TimestampRule{
			LogAppendTime: v.String("message.timestamp.type") == "LogAppendTime",
			BeforeMaxMs:   v.Int("message.timestamp.before.max.ms"),
			AfterMaxMs:    v.Int("message.timestamp.after.max.ms"),
		},
	}
	for _, policy := range v.List("cleanup.policy") {
		c.Compact = c.Compact || policy == "compact"
		c.Delete = c.Delete || policy == "delete"
	}
	if v.IsSet("producer.id.expiration.ms") {
		c.ProducerExpirationMs = v.Int("producer.id.expiration.ms")
	}
	if v.IsSet("internal.segment.bytes") {
		c.SegmentBytes = v.Int("internal.segment.bytes")
	}
	c.setTimestampDifference(v)
	c.setCompression(v)
	c.setErasure(v)
	c.setUntilFinished(v)
	c.setTiering(v)
	diskless := v.Bool(config.DisklessEnable)
	c.Diskless = Diskless{Enabled: diskless, Pointers: diskless}
	return c
}

// TrustTimestamps adapts the config to a cluster below record.LevelOfSafeDefaults. An earlier release would keep a
// record until its timestamp has expired, so the default limit stays an hour ahead.
func (c *Config) TrustTimestamps(v config.Values) {
	c.TrustsTimestamps = true
	if !v.IsSet("message.timestamp.after.max.ms") && !v.IsSet("message.timestamp.difference.max.ms") {
		c.Timestamps.AfterMaxMs = time.Hour.Milliseconds()
	}
}

// defaultCompactionLagMs stands for a max.compaction.lag.ms that is not set. It counts from the end
// of min.compaction.lag.ms.
const defaultCompactionLagMs = 7 * 24 * 3600 * 1000

// setErasure bounds the life of a deleted value where the configs do not. The log's last tombstone
// stays unless a config asks for more, because some clients cannot read a log that has only an empty batch.
func (c *Config) setErasure(v config.Values) {
	if v.IsSet("max.compaction.lag.ms") {
		return
	}
	c.MaxCompactionLagMs = min(c.MinCompactionLagMs, math.MaxInt64/2) + defaultCompactionLagMs
	c.KeepsLastTombstone = !v.IsSet("delete.retention.ms")
}

// setUntilFinished overrules the broker's defaults that would delete unfinished records, or keep the files
// of finished ones.
func (c *Config) setUntilFinished(v config.Values) {
	if c.UntilFinished = v.String(config.Retention) == config.RetainUntilFinished; !c.UntilFinished {
		return
	}
	c.RetentionMs, c.RetentionBytes, c.Compact, c.Delete = -1, -1, false, true
	if _, set := v.Override["file.delete.delay.ms"]; !set {
		c.FileDeleteDelayMs = min(c.FileDeleteDelayMs, 1000)
	}
}

// cleanedLocally tells whether the local cleaner compacts the log. A tiered log is compacted in the bucket.
func (c *Config) cleanedLocally() bool { return c.Compact && !c.Tiering.Enabled }

// likeRetention is the value of a local retention limit that stands for the topic's retention.
const likeRetention = -2

func (c *Config) setTiering(v config.Values) {
	if !v.Bool("remote.storage.enable") {
		return
	}
	c.Tiering = Tiering{
		Enabled: true, CopyDisabled: v.Bool("remote.log.copy.disable"),
		LocalRetentionMs: v.Int("local.retention.ms"), LocalRetentionBytes: v.Int("local.retention.bytes"),
		CopyLagMs: v.Int("remote.copy.lag.ms"), CopyLagBytes: v.Int("remote.copy.lag.bytes"),
	}
	if c.Tiering.LocalRetentionMs == likeRetention {
		c.Tiering.LocalRetentionMs = c.RetentionMs
	}
	if c.Tiering.LocalRetentionBytes == likeRetention {
		c.Tiering.LocalRetentionBytes = c.RetentionBytes
	}
}

func (c *Config) setCompression(v config.Values) {
	name := v.String("compression.type")
	if name == "uncompressed" {
		name = batch.None.String()
	}
	c.Codec, c.Recompress = batch.ParseCodec(name) // "producer" is no codec
	switch c.Codec {
	case batch.Gzip:
		c.Level = int(v.Int("compression.gzip.level"))
	case batch.LZ4:
		c.Level = int(v.Int("compression.lz4.level"))
	case batch.Zstd:
		c.Level = int(v.Int("compression.zstd.level"))
	}
}

// DefaultConfig is a topic's defaults: for logs that are no topic's, and for tests.
func DefaultConfig() Config {
	return Config{
		SegmentBytes: 1 << 30, SegmentMs: 7 * 24 * 3600 * 1000, SegmentIndexBytes: 10 << 20, IndexIntervalBytes: 4096,
		Durable: true, FlushMessages: math.MaxInt64, FlushMs: math.MaxInt64,
		RetentionBytes: -1, RetentionMs: 7 * 24 * 3600 * 1000, FileDeleteDelayMs: 60_000,
		MaxMessageBytes: 1<<20 + batch.Overhead, MaxRecordBytes: math.MaxInt32 - 8, Delete: true,
		MinCleanableRatio: 0.5, DeleteRetentionMs: 24 * 3600 * 1000, MaxCompactionLagMs: math.MaxInt64,
		Timestamps: batch.TimestampRule{BeforeMaxMs: math.MaxInt64, AfterMaxMs: math.MaxInt64},
	}
}

// setTimestampDifference applies Kafka 3's limit for both directions to those that no config limits (KIP-937).
func (c *Config) setTimestampDifference(v config.Values) {
	if !v.IsSet("message.timestamp.difference.max.ms") {
		return
	}
	apply := func(name string, limitMs *int64) {
		if !v.IsSet(name) || *limitMs == math.MaxInt64 {
			*limitMs = v.Int("message.timestamp.difference.max.ms")
		}
	}
	apply("message.timestamp.before.max.ms", &c.Timestamps.BeforeMaxMs)
	apply("message.timestamp.after.max.ms", &c.Timestamps.AfterMaxMs)
}
