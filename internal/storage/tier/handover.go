package tier

// This file hands a leader's findings to its successors, through the catalog. A new leader would otherwise report
// nothing until its own checks had come across the same objects.

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"ottla/internal/storage/catalog"
	"ottla/internal/storage/object"
)

// noteInterval is how long a finding may be known to its leader alone.
const noteInterval = 500 * time.Millisecond

// inheritedError is the error of a finding that this leadership has not confirmed yet.
type inheritedError struct{ subject string }

func (e *inheritedError) Error() string {
	return "an earlier leader has found " + e.subject + " missing or corrupt"
}

// Unwrap makes it corruption, which a listing does not refute.
func (e *inheritedError) Unwrap() error { return object.ErrCorrupt }

// inherit takes over the findings in the entry of the first claim. The caller holds Manager.mu.
func (p *Partition) inherit(e *catalog.Entry) {
	for _, d := range e.Damage {
		f := Finding{Base: d.Base, Next: d.Next, id: d.ID, shared: d.ID == object.ID{}, at: p.began}
		switch i := rangeAt(e, d.Next-1); {
		case f.shared: // the finding makes an upload due, which confirms or ends it
			f.Err = &inheritedError{fmt.Sprintf("the shared object of offset %d", d.Base)}
		case i < len(e.Ranges) && e.Ranges[i].ID == d.ID:
			f.Key = object.Key(p.lead.Partition, d.ID, e.Ranges[i].Base)
			f.Err = &inheritedError{f.Key}
		default:
			continue
		}
		p.verdict.findings = append(p.verdict.findings, f)
	}
}

// confirmInherited reads a few objects of inherited findings, which gives each its true error or drops it.
func (m *Manager) confirmInherited(ctx context.Context) error {
	var checks []func() error
	m.mu.Lock()
	for _, p := range m.led("") {
		for _, f := range p.verdict.findings {
			if _, inherited := f.Err.(*inheritedError); !inherited || f.shared || len(checks) == scrubObjects {
				continue
			}
			e := p.entry.Load()
			if i := rangeAt(e, f.Next-1); i < len(e.Ranges) && e.Ranges[i].ID == f.id {
				checks = append(checks, func() error { return p.examine(ctx, e.Ranges[i]) })
			}
		}
	}
	m.mu.Unlock()
	for _, check := range checks {
		if err := check(); err != nil {
			return err
		}
	}
	return nil
}

// keepNotingDamage runs beside the scrubber, whose listings and repairs can take minutes.
func (m *Manager) keepNotingDamage(ctx context.Context) {
	for ticks := time.Tick(noteInterval); ; {
		select {
		case <-ticks:
		case <-ctx.Done():
			return
		}
		if m.o.MayNoteDamage != nil && m.o.MayNoteDamage() {
			m.noteDamage()
		}
	}
}

// noteDamage updates the entries whose Damage differs from what their leaders know.
func (m *Manager) noteDamage() {
	found := m.damagedObjects()
	var commits sync.WaitGroup
	defer commits.Wait()
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, p := range m.led("") {
		c, e := p.claim, p.entry.Load()
		if c == nil {
			continue
		}
		damage := summarize(p.damage(e, found[p.lead.Partition]))
		if slices.Equal(damage, e.Damage) {
			continue
		}
		commits.Go(func() {
			// A failure ends the claim, and the status reports the next claim if that fails too.
			if err := p.commit(c, catalog.Request{Op: catalog.NoteDamage, Damage: damage}, nil); err != nil {
				m.o.Logger.Debug("cannot note the damaged objects in the catalog",
					slog.String("partition", p.name.String()), slog.Any("error", err))
			}
		})
	}
}

// summarize keeps the oldest findings, at which consumers stop first.
func summarize(findings []Finding) (damage []catalog.Damage) {
	for _, f := range findings {
		if object.Damaged(f.Err) {
			damage = append(damage, catalog.Damage{ID: f.id, Base: f.Base, Next: f.Next})
		}
	}
	slices.SortFunc(damage, func(a, b catalog.Damage) int {
		return cmp.Or(cmp.Compare(a.Base, b.Base), cmp.Compare(a.Next, b.Next))
	})
	return damage[:min(len(damage), catalog.MaxDamage)]
}
