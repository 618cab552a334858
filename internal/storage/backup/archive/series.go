package archive

// This file claims the backup for a coordinator, and writes its checkpoints.

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/frame"
	"ottla/internal/storage/journal"
	"ottla/internal/storage/prefix"
)

// Options configure a Series.
type Options struct {
	Bucket   bucket.Bucket
	Owner    prefix.Owner
	Secret   string // the cluster secret, which encrypts the secret records of images
	Security journal.Security
}

// Series is the coordinator's handle on the backup. Append and Maintain may run at the same time, but neither beside
// itself. State and Window never block. A Series stays usable after any error but ErrSuperseded.
type Series struct {
	o       Options
	session session
	origin  time.Time // when the ledger's clock was 0, by this process's monotonic clock
	ledger  atomic.Pointer[ledger]

	// turn is held while the ledger changes, and guards the fields below. It is a channel, because its holder waits
	// for the store.
	turn      chan struct{}
	stepsLeft int  // until the next checkpoint; 0 after a PUT whose outcome is unknown
	continues bool // the next step may build on the earlier ones, and need not be full
	image     imageInfo
	images    *journal.ImageWriter
	confirmed time.Time

	upkeep upkeep // owned by Maintain
}

// Resume takes the backup over from any other coordinator, or begins one.
func Resume(ctx context.Context, o Options) (*Series, error) {
	s := &Series{o: o, turn: make(chan struct{}, 1), images: journal.NewImageWriter(o.Secret, o.Security)}
	l, err := s.claim(ctx)
	if err != nil {
		return nil, err
	}
	if err := l.completeIndex(ctx, o.Bucket); err != nil {
		return nil, err
	}
	if l.head.generation != s.session.generation { // the logs of this cluster need not continue the chains
		l.snapshot = snapshot{positions: Positions{}}
		for p, refs := range l.objects {
			l.objects[p] = refs.with(refs.changesTo(Position{}, l.last+1))
		}
	}
	l.head = head{session: s.session}
	s.origin = time.Now().Add(-l.clock)
	if err := s.checkpoint(ctx, l); err != nil {
		return nil, err
	}
	return s, nil
}

// claim puts the session's claim, and then reads the ledger. An earlier session puts its checkpoint, and then looks
// for claims before it deletes. So either it deletes nothing, or this session continues that checkpoint.
func (s *Series) claim(ctx context.Context) (*ledger, error) {
	generation, err := s.o.Owner.Generation(ctx)
	if err != nil {
		return nil, err
	}
	known, _, err := loadUnlessDeleted(ctx, s.o.Bucket, nil) // attempts at an unreadable backup must not pile up claims
	if err != nil {
		return nil, err
	}
	heads, err := listHeads(ctx, s.o.Bucket)
	if err != nil {
		return nil, err
	}
	s.session = session{generation: generation, term: 1, nonce: rand.Int64()}
	if len(heads) > 0 {
		if heads[0].generation > generation {
			return nil, fmt.Errorf("%w: it belongs to generation %d of the store", ErrSuperseded, heads[0].generation)
		}
		s.session.term = heads[0].term + 1
	}
	if err := s.putClaim(ctx); err != nil {
		return nil, err
	}
	l, _, err := load(ctx, s.o.Bucket, known)
	if err != nil || l.head.revision > 0 {
		return l, err
	}
	// Packs that have landed after a backup was erased must count as orphans of earlier steps.
	return l, bucket.Each(ctx, s.o.Bucket, KeyPrefix, func(info bucket.Info) {
		if n, ok := parseName(info.Key); ok {
			l.last = max(l.last, n.step)
		}
	})
}

func (s *Series) putClaim(ctx context.Context) error {
	key := head{session: s.session}.key(0)
	return put(ctx, s.o.Bucket, key, frame.New(key).Finish())
}

// State returns where the newest step has ended.
func (s *Series) State() State {
	l := s.ledger.Load()
	return State{Next: l.last + 1, Positions: l.positions, Settings: l.settings}
}

// Window describes the moments.
func (s *Series) Window() Window { return s.ledger.Load().window() }

func (s *Series) clock() time.Duration { return time.Since(s.origin) }

func (s *Series) locked(ctx context.Context, change func() error) error {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
		return change()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// checkOwner fails unless the session's generation still owns the store.
func (s *Series) checkOwner(ctx context.Context, ask func(context.Context) (prefix.Generation, error)) error {
	generation, err := ask(ctx)
	if err == nil && generation != s.session.generation {
		return fmt.Errorf("%w: the store has begun generation %d", ErrSuperseded, generation)
	}
	return err
}

// Confirm returns nil if readers and later coordinators will follow the steps that Append has stored so far.
func (s *Series) Confirm(ctx context.Context) error {
	return s.locked(ctx, func() error {
		s.confirmed = time.Time{}
		return s.prepare(ctx)
	})
}

// confirm fails unless the session is the highest in the store. If the store lacks the session's checkpoint, it makes
// the next one due. The caller holds turn.
func (s *Series) confirm(ctx context.Context) error {
	s.confirmed = time.Time{}
	heads, err := listHeads(ctx, s.o.Bucket)
	switch {
	case err != nil:
		return err
	case len(heads) == 0:
		return s.claimAgain(ctx)
	case heads[0].session != s.session:
		return ErrSuperseded
	case heads[0].head != s.ledger.Load().head:
		s.stepsLeft = 0
	}
	s.confirmed = time.Now()
	return nil
}

// claimAgain keeps a backup that has lost its heads, since this session has the only ledger. It does not bring back one
// that was erased. It always fails, so that the next attempt looks for other claims.
func (s *Series) claimAgain(ctx context.Context) error {
	steps := s.ledger.Load().steps
	if len(steps) == 0 {
		return ErrSuperseded
	}
	err := readSteps(ctx, s.o.Bucket, steps[:1], func(*storedStep) {})
	if isDamage(err) {
		return ErrSuperseded
	}
	if err == nil {
		s.endChains()
		err = s.putClaim(ctx)
	}
	return cmp.Or(err, fmt.Errorf("the store has lost %s, which is being written again", headsPrefix))
}

// endChains makes later moments independent of all stored objects, because whatever has deleted the heads may be
// deleting the rest. The caller holds turn.
func (s *Series) endChains() {
	l := s.ledger.Load().clone()
	for partition, position := range l.positions {
		position.Broken = true
		l.positions[partition] = position
	}
	s.ledger.Store(l)
	s.continues, s.image = false, imageInfo{}
}

// checkpoint makes l the ledger and stores it. Once that has succeeded, no session will use an object that l has
// dropped. l counts also after a failure, since its PUT may yet land. The caller holds turn.
func (s *Series) checkpoint(ctx context.Context, l *ledger) error {
	l.head.revision++
	l.nonce, l.clock = rand.Int64(), s.clock()
	s.ledger.Store(l)
	s.stepsLeft = 0
	if err := s.checkOwner(ctx, s.o.Owner.Confirm); err != nil {
		return err
	}
	if err := s.confirm(ctx); err != nil { // a session must not bring back a backup that another has deleted
		return err
	}
	for copyNumber := range checkpointCopies {
		key := l.head.key(copyNumber)
		if err := put(ctx, s.o.Bucket, key, l.encode(key)); err != nil {
			return err
		}
	}
	if err := s.confirm(ctx); err != nil {
		return err
	}
	s.stepsLeft = stepsPerCheckpoint
	return nil
}
