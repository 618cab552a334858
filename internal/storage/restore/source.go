package restore

// This file decides whether a restore reads the journal or a moment of the backup, and which moment.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ottla/controller/image"
	"ottla/internal/base/marker"
	"ottla/internal/base/phrase"
	"ottla/internal/storage/backup/archive"
	"ottla/internal/storage/journal"
	"ottla/internal/storage/safeguard"
	"ottla/protocol/config"
)

// Source is what a restore reads.
type Source string

// The values of Source, and of the flag --source.
const (
	Backup  Source = "backup"
	Journal Source = "journal"
)

// maxBackupLag is how much older than the journal the newest moment may be, besides two intervals of the backup.
const maxBackupLag = 2 * time.Minute

const journalChoice = "--source journal restores the latest metadata, positions, and tiered and diskless topics, " +
	"and leaves the other topics empty"

func formatTime(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }

func clusterConfig(img *image.Image) config.Values {
	return config.Values{DynamicDefault: img.Config(config.Broker, "")}
}

// chooseSource sets plan.metadata, and plan.backup unless the journal is restored.
func (p *plan) chooseSource(ctx context.Context) (err error) {
	if p.view, err = journal.Open(ctx, p.o.Bucket); err != nil {
		return err
	}
	last, journalErr := p.view.Metadata(ctx)
	if journalErr != nil && !errors.Is(journalErr, journal.ErrNoMetadata) {
		return journalErr
	}
	p.metadata, p.report.Source = last, Journal
	if last != nil {
		p.lastBrokers = safeguard.OfBrokers(last.Image, p.view.Settings(last))
	}
	if p.o.Source == Journal {
		return journalErr
	}
	b, err := openBackup(ctx, p.o, p.view, last)
	if err == nil && last == nil {
		p.lastBrokers, err = b.takeNewestAsLast(ctx)
	}
	use := true
	if p.o.Source == "" && p.o.At.IsZero() {
		use, err = p.prefersBackup(b, err)
		if use && err == nil {
			err = b.checkFork()
		}
	}
	switch {
	case err != nil:
		return err
	case !use:
		return journalErr
	}
	p.backup, p.metadata = b, b.metadata
	p.report.Source, p.report.Moment = Backup, new(b.moment.Time.UTC())
	return nil
}

// prefersBackup chooses the source if the options name none, and fails if each source has records that the other
// lacks. b is the newest moment, unless openErr is set. plan.metadata is the journal's, if that has any.
func (p *plan) prefersBackup(b *backup, openErr error) (bool, error) {
	last := p.metadata
	isOn := func(v config.Values) bool {
		v.DynamicBroker = nil // does not count for the backup
		return v.Bool(marker.BackupEnable)
	}
	enabled := last != nil && (isOn(clusterConfig(last.Image)) || slices.ContainsFunc(p.lastBrokers, isOn))
	switch {
	case errors.Is(openErr, archive.ErrNoMoment) && !enabled:
		return false, nil
	case openErr != nil && last != nil:
		return false, fmt.Errorf("cannot use the backup: %w. %s", openErr, journalChoice)
	case last == nil:
		return true, openErr
	case !enabled && len(p.lastBrokers) > 0: // otherwise a static setting may have had it on
		p.warn("this restores the journal, because the backup was switched off. For the records of all topics, use "+
			"--at or --source backup: %v", b.window)
		return false, nil
	case b.behind != "":
		return false, fmt.Errorf("%s, so choose what to restore:\n  --source backup restores all topics as of %s\n"+
			"  --at restores another moment: %v\n  %s", b.behind, formatTime(b.moment.Time), b.window, journalChoice)
	}
	if names := b.omittedInStore(); len(names) > 0 {
		return false, fmt.Errorf("the backup leaves out the tiered or diskless topics %s, so choose what to restore:\n"+
			"  --source backup restores the other topics as of %s, and leaves these empty\n  %s",
			phrase.Abbreviate(names), formatTime(b.moment.Time), journalChoice)
	}
	return true, nil
}

// wouldLoseHandover reports whether the restore has chosen a moment by itself, although a running cluster hands the
// last diskless records over only in its journal.
func (p *plan) wouldLoseHandover() bool {
	if p.backup == nil || p.o.Source != "" || !p.o.At.IsZero() {
		return false
	}
	last := p.last().Image
	for t := range last.Live().Topics() {
		if last.HasPointers(t.Name) {
			return true
		}
	}
	return false
}

var errHandover = errors.New("the old cluster is still running, and no moment will have the diskless records that it " +
	"acknowledges from now on. Stop its clients, run `ottla storage flush` and stop it, or choose what to restore:\n" +
	"  --source backup restores all topics as of the newest moment\n  " + journalChoice)

// backup is the moment that a plan restores.
type backup struct {
	archive  *archive.Archive
	window   archive.Window
	lines    []archive.Line
	wanted   time.Time
	moment   *archive.Moment
	metadata *journal.Metadata
	last     *journal.Metadata // the journal's, or else the newest moment's
	behind   string            // why even the newest moment lacks much that the journal has; empty if it does not
	// sparesObjects says that range objects which the moment lacks may be the only copy of records.
	sparesObjects bool
	maxLag        time.Duration // between the moments of a working backup
	lost          archive.LostRanges
}

// openBackup finds the moment of o.At. last is the journal's metadata, or nil.
func openBackup(ctx context.Context, o Options, view *journal.View, last *journal.Metadata) (_ *backup, err error) {
	b := &backup{last: last, lost: archive.LostRanges{}}
	if b.archive, err = archive.Open(ctx, o.Bucket); err != nil {
		return nil, err
	}
	b.window = b.archive.Window()
	b.wanted = cmp.Or(o.At, b.window.Newest)
	if b.moment, b.metadata, err = b.archive.Read(ctx, o.At); err != nil {
		return nil, b.explain(ctx, err)
	}
	if b.lines, err = b.archive.Lines(ctx); err != nil {
		return nil, err
	}
	intervalMs := clusterConfig(b.metadata.Image).Int("ottla.storage.journal.interval.ms")
	b.maxLag = maxBackupLag + 2*time.Duration(intervalMs)*time.Millisecond
	switch lag := view.Written().Sub(b.window.Newest); {
	case last == nil || last.Generation < b.metadata.Generation:
		b.last = b.metadata
	case b.moment.ID == b.window.NewestID && b.metadata.Generation < last.Generation:
		b.behind = "the backup's newest moment is from before the last restore, recovery or reclaim"
	case lag > b.maxLag:
		b.behind = fmt.Sprintf("the backup's newest moment is %v older than the journal", lag.Round(time.Second))
	}
	return b, nil
}

// takeNewestAsLast is for a store without a journal, such as a copy of the backup. The newest moment then says what
// was revoked or tightened later. It returns the settings of that moment's brokers.
func (b *backup) takeNewestAsLast(ctx context.Context) ([]config.Values, error) {
	newest, last, err := b.archive.Read(ctx, time.Time{})
	if errors.Is(err, archive.ErrDamaged) { // that must not cost the intact moments too
		b.behind = "the store has no journal and its newest moment is damaged, so access that was revoked later is not known"
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	b.last = last
	return safeguard.OfBrokers(last.Image, newest.Settings), nil
}

// ageWarnings warns if the moment is much older than the requested time at.
func (b *backup) ageWarnings(at time.Time) []string {
	warnings := []string{}
	if gap := at.Sub(b.moment.Time); gap > b.maxLag {
		warnings = append(warnings, fmt.Sprintf("the backup has no moment close to %s: the last one before it "+
			"is %v older", formatTime(at), gap.Round(time.Second)))
	}
	if b.behind != "" {
		warnings = append(warnings, b.behind)
	}
	return warnings
}

// explain adds the newest intact moment to an error about damage.
func (b *backup) explain(ctx context.Context, cause error) error {
	if !errors.Is(cause, archive.ErrDamaged) {
		return cause
	}
	intact, err := b.archive.IntactBefore(ctx, b.wanted, cause, b.lost)
	switch {
	case err != nil:
		return fmt.Errorf("%w. Cannot look for an intact moment: %w", cause, err)
	case intact.IsZero():
		return fmt.Errorf("%w. No earlier moment was found intact; %v", cause, b.window)
	}
	return fmt.Errorf("%w. The newest earlier moment without known damage is --at %s", cause, formatTime(intact))
}
