// Package storage is a broker's side of tiered storage as a whole: its access to the cluster's store,
// and the answers to the tools. The subpackages do the work, and Parts.Open connects them. DESIGN.md
// has the overview.
package storage

import (
	"io/fs"
	"path/filepath"

	"ottla/controller/image"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/tier"
	"ottla/protocol"
	"ottla/protocol/config"
)

// DefaultDirectory is the store, in the first log directory, of a node without ottla.storage.url.
const DefaultDirectory = "ottla.objects"

// BucketConfig reads the settings of the store. The URL is empty if it is not set.
func BucketConfig(v config.Values) bucket.Config {
	return bucket.Config{
		URL: v.String("ottla.storage.url"), Endpoint: v.String("ottla.storage.endpoint"),
		Region: v.String("ottla.storage.region"), Credentials: v.String("ottla.storage.credentials"),
		AccessKey: v.String("ottla.storage.access.key"), SecretKey: v.String("ottla.storage.secret.key"),
		Addressing: v.String("ottla.storage.addressing"), KMSKey: v.String("ottla.storage.kms.key"),
		TableFileMode: map[string]fs.FileMode{"0640": 0o640, "0644": 0o644}[v.String("ottla.iceberg.file.mode")],
	}
}

// defaultURL returns the URL of the store in a node's first log directory.
func defaultURL(logDir string) (string, error) {
	dir, err := filepath.Abs(filepath.Join(logDir, DefaultDirectory))
	return bucket.DirectoryURL(dir), err
}

// objectsInMemory is how many objects of full size all uploads may hold at a time.
const objectsInMemory = 3

// memoryPerRun makes the spool's index a quarter of that memory, which follows the memory limit.
const memoryPerRun = 384

// tierSettings reads the settings of uploads and compaction.
func tierSettings(v config.Values) tier.Settings {
	objectBytes := v.Int("ottla.storage.object.bytes")
	memoryBytes := max(objectsInMemory*objectBytes, 8<<20)
	return tier.Settings{
		ObjectBytes: objectBytes, UploadMemoryBytes: memoryBytes, SpoolRuns: int(memoryBytes / memoryPerRun),
		UploadInterval:     v.Millis("ottla.storage.upload.interval.ms"),
		CopyBytesPerSecond: v.Int("remote.log.manager.copy.max.bytes.per.second"),
		MinFreeBytes:       v.Int("ottla.disk.free.min.bytes"),
		ScrubPeriod:        v.Millis("ottla.scrub.period.ms"),
		CompactionMapBytes: max(0, v.Int("log.cleaner.dedupe.buffer.size")),

		CompactionBytesPerSecond: v.Float("log.cleaner.io.max.bytes.per.second"),
		CompactionOff:            !v.Bool("log.cleaner.enable") || v.Int("log.cleaner.threads") == 0,
	}
}

// Activation implements tier.Options.Activation for one image.
func Activation(img *image.Image, id protocol.TopicID) (int32, protocol.Offset) {
	t := img.TopicByID(id)
	if t == nil {
		return 0, 0
	}
	if !config.Tiered(img.Config(config.Topic, t.Name)) {
		// A leadership that is about to end must not get the entry of an earlier activation either.
		return img.TieringActivations(t.Name), 0
	}
	return img.TieringActivations(t.Name), img.Offset()
}
