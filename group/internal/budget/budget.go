// Package budget bounds the memory that clients can make a broker's coordinators keep.
//
// A Budget is shared by all shards of a broker. Each shard estimates its own state and publishes that
// through an Account. A budget only refuses growth: a shard always loads, and nothing is evicted.
package budget

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/base/mem"
	"ottla/protocol"
)

// Options describe a Budget. All are required.
type Options struct {
	Setting  string       // the broker config that holds the limit
	Contents string       // what the budget holds, for messages, such as "share groups"
	Remedy   string       // what frees memory, such as "Delete unused share groups"
	Limit    func() int64 // the setting's value in bytes
	Logger   *slog.Logger
}

// Budget is one limit. It is safe for concurrent use.
type Budget struct {
	o        Options
	used     atomic.Int64
	refusals atomic.Int64
	warnedAt atomic.Int64 // Unix seconds
}

// New returns an empty budget.
func New(o Options) *Budget { return &Budget{o: o} }

// Account is one shard's part of a Budget. It is used on the shard's turn. The zero value belongs to
// no budget and admits everything.
type Account struct {
	budget    *Budget
	published int64
}

// Open returns an empty account. That of a nil Budget admits everything.
func (b *Budget) Open() Account { return Account{budget: b} }

// Publish sets the size of the shard's state, in bytes.
func (a *Account) Publish(bytes int64) {
	if a.budget != nil && bytes != a.published {
		a.budget.used.Add(bytes - a.published)
		a.published = bytes
	}
}

// Close returns the account's bytes to the budget. Later calls have no effect.
func (a *Account) Close() {
	a.Publish(0)
	a.budget = nil
}

// Request is a wish for more memory.
type Request struct {
	ID    string // of the group or the transactional producer, for the log
	Bytes int64
	// NewGroup leaves an eighth of the limit to existing groups.
	NewGroup bool
	// Leaks, if set, reports whether ids like this one are filling the budget. They leave another eighth to the other
	// applications. It is called only when that matters.
	Leaks   func() bool
	Refusal *kerr.Error
}

// warningInterval is the least time between two warnings of one budget, in seconds.
const warningInterval = 60

// Admit returns r.Refusal, with a message that names the setting, unless the request fits. While the whole
// process is out of memory, it returns an error that clients retry.
func (a *Account) Admit(now time.Time, r Request) error {
	b := a.budget
	if b == nil || r.Bytes <= 0 {
		return nil
	}
	used, limit := b.used.Load(), b.o.Limit()
	available, note := limit, ""
	if r.NewGroup {
		available, note = limit-limit/8, ", of which an eighth is reserved for existing groups"
	}
	if used+r.Bytes > available-limit/8 && r.Leaks != nil && r.Leaks() {
		available, note = available-limit/8, ", and the rest is kept from ids like this one, which are filling it"
	}
	fits := used+r.Bytes <= available
	if fits && !mem.Exhausted() {
		return nil
	}
	b.refusals.Add(1)
	err := protocol.Errorf(r.Refusal, "The coordinator's %s take %d bytes and the request needs %d more, but %s is %d%s. "+
		"%s, or raise the setting.", b.o.Contents, used, r.Bytes, b.o.Setting, limit, note, b.o.Remedy)
	if fits {
		err = protocol.Errorf(kerr.CoordinatorNotAvailable,
			"The broker is nearly out of memory. %s, or raise its memory limit.", b.o.Remedy)
	}
	if last := b.warnedAt.Load(); now.Unix()-last >= warningInterval && b.warnedAt.CompareAndSwap(last, now.Unix()) {
		const maxID = 256
		b.o.Logger.Warn("coordinator refuses requests at a memory limit", slog.String("setting", b.o.Setting),
			slog.String("id", protocol.Printable(r.ID[:min(len(r.ID), maxID)])),
			slog.String("cause", *protocol.ErrorMessage(err)))
	}
	return err
}
