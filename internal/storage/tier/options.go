package tier

import (
	"context"
	"log/slog"
	"time"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/catalog"
	"ottla/internal/storage/journal"
	"ottla/internal/storage/object"
	"ottla/internal/storage/prefix"
	"ottla/internal/storage/remote"
	"ottla/log"
	"ottla/log/batch"
	"ottla/log/vfs"
	"ottla/protocol"
)

// Options are the parts that a Manager works with.
type Options struct {
	Bucket  bucket.Bucket
	Owner   prefix.Owner
	Catalog catalog.Service
	Cache   *remote.Cache // its owner steps it
	// Journal opens the journal, for the tails of diskless partitions. nil: there is none.
	Journal func(context.Context) (*journal.View, error)
	// OtherBrokers returns a Rebuilder for each running broker but this one. nil: there are none.
	OtherBrokers func() []Rebuilder
	// MayRestart reports whether a held leader may give up the records in its log now. It must not wait, and is
	// asked again while it refuses. nil: always.
	MayRestart func(*log.Log) bool
	// MayNoteDamage reports whether all brokers know catalog.NoteDamage. nil: they do not.
	MayNoteDamage func() bool
	// Distrust is called with each lost object that a leader asks this broker to upload again. It may be nil.
	Distrust func(protocol.TopicIDPartition, object.Range)
	// Shared is spool.Options.Cached.
	Shared func(p []byte, o batch.SharedObject, position int32) bool
	// Settings returns the current settings. Each Step calls it, so it must be cheap. nil: the
	// defaults.
	Settings func() Settings

	// Activation returns a topic's image.TieringActivations and the offset of that image, which is at
	// least as new as the replicas'. The offset is 0 unless the topic is tiered there. It must be
	// cheap. nil: always zeros.
	Activation func(protocol.TopicID) (int32, protocol.Offset)

	// Losses has leaders list their objects again after the catalog has lost changes. nil: it never has.
	Losses Losses

	// FirstSequence is the sequence of each claim's first object. A random one keeps the keys of two
	// processes apart, even if the catalog has gone back and repeats a claim.
	FirstSequence int64

	FS         vfs.FS
	ScratchDir string // for compaction and the spool, which create it; Run removes it

	// Go starts a job. nil: in a goroutine. A job blocks only in Bucket, Owner, Catalog and Leader.
	Go     func(func())
	Logger *slog.Logger // nil: the default logger
}

// Settings are the broker's settings for tiering. A zero field has its default.
type Settings struct {
	ObjectBytes    int64         // ottla.storage.object.bytes; 64 MiB
	UploadInterval time.Duration // ottla.storage.upload.interval.ms; 15 minutes
	// CopyBytesPerSecond is remote.log.manager.copy.max.bytes.per.second. The default is no limit.
	CopyBytesPerSecond int64
	// UploadMemoryBytes bounds the records that all uploads hold in memory, and so the size of an
	// object; 256 MiB. A single batch that is larger is uploaded alone. The spool holds as much again.
	UploadMemoryBytes int64
	Uploads           int // at the same time; 8
	// CompactionMapBytes bounds the key map of compaction; 128 MiB. One compaction or merge runs at
	// a time, and holds one object in memory besides those of the uploads.
	CompactionMapBytes int64
	// CompactionBytesPerSecond is log.cleaner.io.max.bytes.per.second, for the bytes that compaction
	// downloads and uploads. The default is no limit.
	CompactionBytesPerSecond float64
	CompactionOff            bool // log.cleaner.enable is false, or log.cleaner.threads is 0

	MinFreeBytes int64 // ottla.disk.free.min.bytes
	SpoolRuns    int   // bounds the index of the spool, at 100 bytes each; 524,288

	ScrubPeriod time.Duration // ottla.scrub.period.ms; a week
}

func (s Settings) withDefaults() Settings {
	if s.ObjectBytes <= 0 {
		s.ObjectBytes = 64 << 20
	}
	if s.UploadInterval <= 0 {
		s.UploadInterval = 15 * time.Minute
	}
	if s.ScrubPeriod <= 0 {
		s.ScrubPeriod = 7 * 24 * time.Hour
	}
	if s.UploadMemoryBytes <= 0 {
		s.UploadMemoryBytes = 256 << 20
	}
	if s.Uploads <= 0 {
		s.Uploads = 8
	}
	if s.SpoolRuns <= 0 {
		s.SpoolRuns = 1 << 19
	}
	s.ObjectBytes = min(s.ObjectBytes, s.UploadMemoryBytes)
	return s
}

// Leadership describes a tiered partition that this broker begins to lead.
type Leadership struct {
	Leader         Leader
	Partition      protocol.TopicIDPartition
	Epoch          protocol.LeaderEpoch
	MetadataOffset protocol.Offset // of an image in which the topic is tiered
	Held           bool            // it serves nothing until Leader.Confirm
	// LossEpoch is image.LossEpoch: a log without a record of this leader epoch or a later one may lack committed
	// records. 0: no loss is known.
	LossEpoch protocol.LeaderEpoch
}
