package node

import (
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"ottla/controller/image"
	"ottla/internal/feature"
	"ottla/log"
	"ottla/protocol/config"
	"ottla/protocol/server"
)

const minFreeKey = "ottla.disk.free.min.bytes"

// liveConfigs combines the node's properties with the dynamic broker configs. Start sets the plain
// fields before any component reads them.
type liveConfigs struct {
	static  map[string]string
	broker  string         // the node id, as a resource name
	images  feature.Images // nil until the metadata is open
	minFree atomic.Int64   // the value of minFreeKey in force
}

// values are the broker configs in force, without any topic's overrides.
func (c *liveConfigs) values() config.Values {
	if c.images == nil {
		return config.Values{Static: c.static}
	}
	return c.valuesIn(c.images.Image())
}

func (c *liveConfigs) valuesIn(img *image.Image) config.Values {
	return config.Values{
		Static:         c.static,
		DynamicDefault: img.Config(config.Broker, ""),
		DynamicBroker:  img.Config(config.Broker, c.broker),
	}
}

// cordoned reports whether an administrator has closed a log directory to new partitions (KIP-1066).
func (c *liveConfigs) cordoned(dir string) bool {
	list := c.values().List("cordoned.log.dirs")
	return slices.Contains(list, "*") || slices.Contains(list, dir) || slices.Contains(list, absolute(dir))
}

// subscriber returns the metadata subscriber that passes dynamic configs on to the components that do
// not see the metadata, and logs the configs that have no effect.
func (c *liveConfigs) subscriber(
	store *log.Store, s *server.Server, listeners []boundListener, logger *slog.Logger,
) func(*image.Image, *image.Delta) {
	warnings := configWarnings{logger: logger, previous: image.Empty()}
	ofBroker := func(change image.ConfigChange) bool { return change.Scope == config.Broker }
	first := true
	return func(img *image.Image, d *image.Delta) {
		warnings.changed(img, d)
		if !first && !slices.ContainsFunc(d.Configs, ofBroker) {
			return
		}
		first = false
		v := c.valuesIn(img)
		c.minFree.Store(v.Int(minFreeKey))
		store.SetCleaner(cleanerOptions(v))
		warnings.caveats(config.Caveats(v))
		if err := limitConnections(s, listeners, v, logger); err != nil {
			logger.Error("updating the connection limits failed; the previous limits stay in force", "error", err)
		}
	}
}

func cleanerOptions(v config.Values) log.CleanerOptions {
	return log.CleanerOptions{
		Backoff:        v.Millis("log.cleaner.backoff.ms"),
		Buffer:         v.Int("log.cleaner.dedupe.buffer.size"),
		BytesPerSecond: v.Float("log.cleaner.io.max.bytes.per.second"),
		Paused:         v.Int("log.cleaner.threads") == 0,
	}
}

// retentionDelay is the time from the start to the first retention check, or 0 for one check interval.
func retentionDelay(v config.Values) time.Duration {
	if !v.IsSet("log.initial.task.delay.ms") {
		return 0
	}
	return max(v.Millis("log.initial.task.delay.ms"), time.Millisecond)
}

// producerCheckInterval is the time between checks for expired producers.
func producerCheckInterval(v config.Values) time.Duration {
	interval := v.Millis("producer.id.expiration.check.interval.ms")
	if v.IsSet("producer.id.expiration.check.interval.ms") {
		return interval
	}
	return min(interval, v.Millis("log.retention.check.interval.ms"))
}

// checkpointInterval suits recovery points and log start offsets, which the store writes together.
func checkpointInterval(v config.Values) time.Duration {
	shortest := min(v.Millis("log.flush.offset.checkpoint.interval.ms"),
		v.Millis("log.flush.start.offset.checkpoint.interval.ms"))
	return max(shortest, time.Millisecond)
}
