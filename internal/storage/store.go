package storage

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ottla/controller/image"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/journal"
	"ottla/internal/storage/prefix"
	"ottla/internal/storage/status"
	"ottla/protocol"
	"ottla/protocol/config"
)

// idMaxAge is how long writers rely on the id and the markers that the store has last shown.
const idMaxAge = time.Minute

// errWrongStore is wrapped by the errors about a store that works but is not the cluster's.
var errWrongStore = errors.New(status.WrongStore)

// These accompany errWrongStore. `ottla storage reclaim` is a way out of the first two.
var (
	errNoID      = errors.New("it is empty, or has lost its key id/ and its journal")
	errOutdated  = errors.New("it is an outdated or incomplete copy")
	errOtherCopy = errors.New("another copy of it")
)

// Store is a broker's object store. As the prefix.Owner of all writers, it lets them write only while
// the store has the cluster's store id, the cluster owns the prefix, and no other copy of the cluster has
// written there. So a broker whose URL leads elsewhere, or whose store has been emptied, uploads nothing
// and therefore deletes no local record.
type Store struct {
	Bucket bucket.Bucket

	raw      bucket.Bucket // for the markers and probes, which are written before the process may write
	o        storeOptions
	url      string // without secrets
	metrics  *bucket.Metrics
	keeper   *prefix.Keeper
	seen     seenFile
	progress progressFile
	use      use

	waiting  atomic.Bool                    // the process watches the journals of earlier writers
	entering chan struct{}                  // a semaphore for enter
	entered  atomic.Int32                   // the generation in which this process has a marker
	inquiry  inquiry                        // guarded by entering
	checked  atomic.Pointer[status.History] // the last result of checkProgress
	admitted atomic.Pointer[admittedRoot]   // nil unless the store is a directory
	strayed  atomic.Bool                    // this node has written another copy of the store

	journal    atomic.Pointer[journal.Journal] // nil before runJournal
	repairing  chan struct{}                   // a semaphore for repair
	superseded atomic.Bool                     // see superseded.go

	mu           sync.Mutex
	writtenID    string // of the store that this process has been allowed to write
	confirmedID  string
	confirmedAt  time.Time
	refreshedAt  time.Time
	refusal      error // why the store, although it answers, must not be written
	refusedSince time.Time
}

// storeOptions configure a Store.
type storeOptions struct {
	Config      bucket.Config // with a URL, FS and Metrics
	Default     bool          // ottla.storage.url is not set
	LogDir      string        // the first one
	ClusterID   string
	Incarnation protocol.ID // with which this process registers
	Controller  bool        // the node has that role too
	// Image returns the broker's newest metadata. It must not block.
	Image func() *image.Image
	// CatchUp returns once Image has all that was committed before the call.
	CatchUp func(context.Context) error
	// Ask is Cluster.Ask.
	Ask    func(ctx context.Context, to protocol.BrokerID, r status.Request) (status.Response, error)
	Logger *slog.Logger
}

// openStore checks the settings of the store. It does no I/O.
func openStore(o storeOptions) (*Store, error) {
	seen := newSeenFile(o.Config, o.LogDir)
	o.Config.InUse = func() bool { return seen.has(o.Image().StorageID()) }
	b, err := bucket.Open(o.Config)
	if err != nil {
		return nil, err
	}
	if warning := o.Config.EndpointWarning(); warning != "" {
		o.Logger.Warn(warning)
	}
	keeper := prefix.NewKeeper(b, o.ClusterID)
	keeper.BeforeTakeover = (&takeoverGuard{bucket: b, logger: o.Logger, watching: make(chan struct{}, 1)}).check
	s := &Store{
		raw: b, o: o, url: o.Config.String(), metrics: o.Config.Metrics, keeper: keeper,
		seen: seen, progress: progressFile{fs: o.Config.FS, dir: o.LogDir},
		entering: make(chan struct{}, 1), repairing: make(chan struct{}, 1),
	}
	s.Bucket = admittedBucket{b, s}
	keeper.Repair = func(ctx context.Context) error { return s.repair(ctx, o.Image().StorageID()) }
	return s, nil
}

// Generation implements prefix.Owner.
func (s *Store) Generation(ctx context.Context) (prefix.Generation, error) {
	id := s.o.Image().StorageID()
	s.mu.Lock()
	recent := s.confirmedID != "" && s.confirmedID == id && time.Since(s.confirmedAt) < idMaxAge
	s.mu.Unlock()
	if !recent || s.checkRoot(ctx, s.admitted.Load()) != nil {
		return s.Confirm(ctx)
	}
	g, err := s.keeper.Generation(ctx)
	if err != nil {
		return 0, s.noted(err)
	}
	if g != prefix.Generation(s.entered.Load()) {
		return s.Confirm(ctx)
	}
	return g, nil
}

// Confirm implements prefix.Owner.
func (s *Store) Confirm(ctx context.Context) (prefix.Generation, error) {
	id := s.o.Image().StorageID()
	if err := s.checkID(ctx, id); err != nil {
		return 0, s.noted(err)
	}
	g, err := s.keeper.Confirm(ctx)
	if err == nil {
		err = s.checkHistory(ctx, g)
	}
	if err == nil { // from memory, unless the process has had to wait for its admission
		_, err = s.keeper.Generation(ctx)
	}
	if err != nil {
		return 0, s.noted(err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.writtenID, s.confirmedID, s.confirmedAt, s.refusal = id, id, time.Now(), nil
	s.superseded.Store(false)
	return g, nil
}

// noted remembers, for the status, whether err is a refusal. A store that does not answer changes nothing.
func (s *Store) noted(err error) error {
	if isAny(err, prefix.ErrForeign, errBehind, errSnapshot) {
		err = s.noteSuperseded(err)
	}
	if isAny(err, errWrongStore, prefix.ErrForeign, prefix.ErrLost, errBehind, errOldClusterWrites, errUnanswered) {
		if s.refuse(err) {
			s.o.Logger.Error("the broker must not write the object store", "cause", err)
		}
	}
	return err
}

func isAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}

// refuse records why the store is not written, until a writer is next allowed to. It reports whether
// the reason is new.
func (s *Store) refuse(why error) (changed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.refusal == nil {
		s.refusedSince = time.Now()
	}
	changed = s.refusal == nil || s.refusal.Error() != why.Error()
	s.refusal, s.confirmedID = why, ""
	return changed
}

// wrongCopy returns the current refusal if it is about a copy that has the cluster's store id.
func (s *Store) wrongCopy() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if isAny(s.refusal, errOutdated, errOtherCopy) {
		return s.refusal
	}
	return nil
}

// id returns the id that the store has, or "" if it has none.
func (s *Store) id(ctx context.Context) (string, error) {
	id, err := prefix.ReadID(ctx, s.raw)
	switch {
	case errors.Is(err, bucket.ErrNotFound):
		return "", nil
	case err != nil:
		return "", err
	}
	return id.String(), nil
}

// checkID asks the store whether it has the wanted id.
func (s *Store) checkID(ctx context.Context, wanted string) error {
	id, err := s.repairedID(ctx, wanted)
	switch {
	case err != nil:
		return err
	case wanted == "":
		return errors.New("the cluster has not adopted an object store")
	case id == "":
		return fmt.Errorf("%w. If it is the right store, %s", s.wrong(errNoID), adviceToAcceptLoss)
	case id != wanted:
		return s.wrong(fmt.Errorf("its id is %s and not %s", id, wanted))
	}
	s.mu.Lock()
	replaced := s.writtenID != "" && s.writtenID != id
	s.mu.Unlock()
	if replaced { // the journal would refer to objects that are gone
		return fmt.Errorf("what this process has written to %s is %w any more: restart the broker", s.url, errWrongStore)
	}
	return s.seen.record(id)
}

// wrong returns the error about a store that is not the cluster's, with the ways out.
func (s *Store) wrong(evidence error) error {
	advice := "Check ottla.storage.url"
	if s.o.Default {
		advice = "This broker has no ottla.storage.url, but all brokers need the same store. If that is the directory " +
			DefaultDirectory + " of the first node, stop that node and copy the directory to a bucket. Start every " +
			"broker with --storage URL"
	}
	img := s.o.Image()
	if img.StorageID() != "" && !img.NeedsStore() && img.InheritedGeneration() != image.JournalUnread {
		advice += ". Or, since no topic or table needs it, give the store up with `ottla config unset cluster " +
			config.StorageID + "`"
	}
	return fmt.Errorf("%s is %w: %w. %s", s.url, errWrongStore, evidence, advice)
}

// checkBeforeRegistering returns nil if the broker sees the store with the given id. A broker that has
// seen it at the same URL before needs no answer, so that it can restart while the store is down.
func (s *Store) checkBeforeRegistering(ctx context.Context, id string) error {
	if s.seen.has(id) {
		s.checkSuperseded(ctx, ownerCheckTimeout)
		return nil
	}
	err := s.checkID(ctx, id)
	if errors.Is(err, errNoID) { // this broker ends, so it cannot run the command that checkID names
		err = fmt.Errorf("%w. To move the store, copy it first. If it has lost its objects, start the brokers with "+
			"the URL that they have had, and follow `ottla cluster health`", s.wrong(errNoID))
	}
	if err != nil {
		return fmt.Errorf("the cluster has tiered topics or tables, or a backup, "+
			"so every broker must see its object store: %w. Tiered topics in `ottla trash list` count too", err)
	}
	s.checkSuperseded(ctx, ownerCheckTimeout)
	return nil
}
