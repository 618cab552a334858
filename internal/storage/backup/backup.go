// Package backup takes the continuous backup. One coordinator has the leaders cut their logs at a consistent moment
// and copy what is new. The package archive keeps the result in the store. DESIGN.md has the invariants.
package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/group/txn"
	"ottla/internal/base/async"
	"ottla/internal/base/marker"
	"ottla/internal/base/retry"
	"ottla/internal/storage/backup/archive"
	"ottla/internal/storage/catalog"
	"ottla/internal/storage/status"
	"ottla/log"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/replica"
)

// stopTime bounds how long a stopping broker waits for a last moment.
const stopTime = 3 * time.Second

// minStaticRetention exceeds any retention of less than 1,000 days that was given in seconds.
const minStaticRetention = 24 * time.Hour

// Options are the arguments of New. All are required.
type Options struct {
	Broker         protocol.BrokerID
	Archive        archive.Options
	InLogDirectory bool // see status.Backup
	Logger         *slog.Logger

	// Image returns the newest metadata that any part of this broker has acted on.
	Image func() *image.Image
	// CatchUp returns once Image has all that was committed before the call.
	CatchUp    func(context.Context) error
	SettingsIn func(*image.Image) config.Values
	Safeguards map[string]string // the static settings that a restore must know
	// Call runs Serve on another broker.
	Call func(ctx context.Context, to protocol.BrokerID, request []byte) ([]byte, error)

	Replicas     *replica.Manager
	Transactions *txn.Router
	Entries      func() map[protocol.TopicIDPartition]*catalog.Entry // see tier.Manager.Entries
	Shared       log.Resolver
}

// Backup is one broker's part in the backup: a leader, and at times the coordinator.
type Backup struct {
	o       Options
	changed chan struct{}    // has a value if the metadata has changed
	flushes chan chan error  // a coordinator receives them between two rounds
	purges  chan *purgeOrder // and these between two passes of the expiry

	mu      sync.Mutex
	session *session      // with the coordinator that has called last
	known   status.Backup // the last status that a coordinator has sent
}

// New returns a Backup without goroutines.
func New(o Options) *Backup {
	return &Backup{o: o, changed: make(chan struct{}, 1), flushes: make(chan chan error), purges: make(chan *purgeOrder)}
}

// Follow must be called for each new image. It does not block.
func (b *Backup) Follow() { async.Signal(b.changed) }

// Enabled returns ottla.backup.enable, for which a dynamic value of one broker does not count.
func Enabled(v config.Values) bool {
	v.DynamicBroker = nil
	return v.Bool(marker.BackupEnable)
}

// CheckStatic refuses a static retention that is most likely in the wrong unit. Unlike a dynamic one, it would expire
// the moments without a warning: at the next start, or when the dynamic value is deleted.
func CheckStatic(static config.Values) error {
	retention := static.Millis(marker.BackupRetentionMs)
	if retention >= minStaticRetention {
		return nil
	}
	return fmt.Errorf("%[1]s is in milliseconds, so %[2]d would delete all but the last %[3]v of a backup. A static "+
		"value must be at least %[4]d (a day). For less, remove it and run `ottla config set cluster %[1]s=TIME`",
		marker.BackupRetentionMs, retention.Milliseconds(), retention, minStaticRetention.Milliseconds())
}

// policy returns this broker's settings.
func (b *Backup) policy() archive.Policy {
	v := b.o.SettingsIn(b.o.Image())
	v.DynamicBroker = nil
	return archive.Policy{Enabled: Enabled(v), Retention: v.Millis(marker.BackupRetentionMs)}
}

func (b *Backup) interval() time.Duration {
	return b.o.SettingsIn(b.o.Image()).Millis("ottla.storage.journal.interval.ms")
}

// obstacle returns why the cluster can have no backup, or nil.
func obstacle(img *image.Image) error {
	if err := requireLevel(img, record.LevelOfUndo, "the backup"); err != nil {
		return err
	}
	if img.StorageID() == "" {
		return errors.New("the cluster has no object store that all brokers see; `ottla storage check` names the cause")
	}
	return nil
}

func requireLevel(img *image.Image, needed int16, subject string) error {
	if level := img.MetadataLevel(); level < needed {
		return fmt.Errorf("%s requires level %d of %s, but the cluster is at level %d; "+
			"upgrade all nodes, then run `ottla cluster finalize`", subject, needed, record.Feature, level)
	}
	return nil
}

// role is what the metadata asks of this broker.
type role struct{ hasStore, coordinates, enabled bool }

func (b *Backup) role() role {
	img := b.o.Image()
	r := role{hasStore: obstacle(img) == nil, enabled: b.policy().Enabled}
	r.coordinates = r.hasStore && img.FirstWithStore() == b.o.Broker
	return r
}

// Run coordinates the backup whenever that is this broker's job, until ctx ends. It reports failures through Status
// and the log, and always returns nil.
func (b *Backup) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		current := b.role()
		if !current.enabled {
			b.endSession()
		}
		term, end := context.WithCancel(ctx)
		var running sync.WaitGroup
		if current.hasStore {
			running.Go(func() {
				inUse := current.enabled || b.exists(term)
				if inUse && current.coordinates {
					(&coordinator{Backup: b}).run(term)
				}
			})
		}
		for ctx.Err() == nil && b.role() == current {
			select {
			case <-b.changed:
			case <-ctx.Done():
			}
		}
		end()
		running.Wait()
	}
	b.update(func(s *status.Backup) { *s = status.Backup{} }) // the cluster may have given the store up
	return nil
}

// exists waits until the store says whether it has a backup. If it has none, no coordinator sends a status, so this
// broker notes the empty window itself.
func (b *Backup) exists(ctx context.Context) bool {
	for {
		found, err := archive.Exists(ctx, b.o.Archive.Bucket)
		if err == nil && !found {
			b.update(func(s *status.Backup) { s.Window = cmp.Or(s.Window, &status.BackupWindow{}) })
		}
		if err == nil {
			return found
		}
		b.o.Logger.Debug("cannot look for a backup in the object store", "error", err)
		if !retry.Sleep(ctx, b.interval()) {
			return false
		}
	}
}

func (b *Backup) update(change func(*status.Backup)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	change(&b.known)
}

func (b *Backup) lastKnown() status.Backup {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.known
}

// Status returns nil if the backup is off, and the store is not known to have one. It does no I/O.
func (b *Backup) Status() *status.Backup {
	img, policy, s := b.o.Image(), b.policy(), b.lastKnown()
	if !policy.Enabled && (s.Window == nil || s.Window.Bytes == 0) {
		return nil
	}
	s.Enabled, s.RetentionMs = policy.Enabled, policy.Retention.Milliseconds()
	s.Coordinator, s.InLogDirectory = int32(img.FirstWithStore()), b.o.InLogDirectory
	if s.Window != nil && s.Window.Moments > 0 {
		s.AgeMs = new(max(0, time.Since(s.Window.Newest).Milliseconds()))
	}
	if err := obstacle(img); err != nil {
		s.Waiting, s.Failing = err.Error(), true
	}
	return &s
}

// MayPredate reports whether the backup, on or off, may have a moment before t. It does no I/O, and returns true
// while this broker does not know the window, as after its start.
func (b *Backup) MayPredate(t time.Time) bool {
	if obstacle(b.o.Image()) != nil {
		return false
	}
	known := b.lastKnown()
	switch {
	case known.Window == nil:
		return true
	case known.Window.Moments == 0:
		return known.Failing // the operator may put a deleted backup back
	}
	return known.Window.Oldest.Before(t)
}

// Flush returns the time of a moment that has all that was acknowledged before the call. It waits for a copy that
// takes several rounds, and fails with the first round that meets a fault.
func (b *Backup) Flush(ctx context.Context) (time.Time, error) {
	img := b.o.Image()
	if err := obstacle(img); err != nil {
		return time.Time{}, err
	}
	resp, err := b.call(ctx, img.FirstWithStore(), request{Op: opFlush}, CallTime)
	return resp.Moment, err
}

// Suspect has the coordinator report damage at once, check every object, and copy again what later moments need.
func (b *Backup) Suspect(ctx context.Context, damage string) error {
	_, err := b.call(ctx, b.o.Image().FirstWithStore(), request{Op: opSuspect, Damage: damage}, askTime)
	return err
}

// FlushBeforeStop is a brief Flush, if the backup is on.
func (b *Backup) FlushBeforeStop(ctx context.Context) {
	if !b.policy().Enabled {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, stopTime)
	defer cancel()
	if _, err := b.Flush(ctx); err != nil {
		b.o.Logger.Info("stopping without a last moment in the backup", "error", err)
	}
}

// awaitMoment is the coordinator's side of Flush.
func (b *Backup) awaitMoment(ctx context.Context) (time.Time, error) {
	flushes, result := b.flushes, make(chan error, 1)
	for b.role().coordinates && b.Status() != nil {
		select {
		case flushes <- result:
			flushes = nil
		case <-time.After(time.Second): // to see whether the role has moved
		case <-ctx.Done():
			return time.Time{}, fmt.Errorf("wait for the backup's next moment: %w", ctx.Err())
		case err := <-result:
			if !errors.Is(err, errCopying) {
				return b.newestMoment(), err
			}
			flushes = b.flushes
		}
	}
	return time.Time{}, fmt.Errorf("broker %d does not coordinate a backup", b.o.Broker)
}

// newestMoment returns the zero time if none is known.
func (b *Backup) newestMoment() time.Time {
	if w := b.lastKnown().Window; w != nil {
		return w.Newest
	}
	return time.Time{}
}
