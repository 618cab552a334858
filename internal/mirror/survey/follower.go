package survey

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"ottla/internal/base/async"
	"ottla/internal/base/retry"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
	"ottla/internal/mirror/link"
	"ottla/internal/mirror/source"
	"ottla/protocol/acl"
)

const (
	interval        = 3 * time.Second
	hurriedInterval = 200 * time.Millisecond // bounds the rounds that clients can cause
	roundTimeout    = time.Minute
	// lasting is how long a problem must persist before Run reports it. Restarts and elections take less.
	lasting = 10 * time.Second
	// usersInterval is long because a source with ZooKeeper reads each user from there.
	usersInterval = time.Minute
)

// Follower keeps a mirror's topics, their configs and its ACLs like the source's.
type Follower struct {
	link  *link.Link
	local Local
	hurry chan struct{} // has a capacity of one

	// busy is held during a round, and guards memory.
	busy chan struct{}
	memory

	mu     sync.Mutex
	report api.Report
}

// memory is what one round leaves to the next. It serves the report and saves requests.
type memory struct {
	cursor   int                 // the first topic whose configs the next round reads
	failures map[string]error    // by topic
	remarks  map[string][]string // by topic
	// changedAt says when a topic without an id was first seen with other configs.
	changedAt map[string]time.Time
	// reportFrom says when a problem counts as lasting, by topic. That of the whole mirror has the empty name.
	reportFrom map[string]time.Time

	aclWarnings       findings
	scramUsers, users []string
	usersRead         time.Time

	brokerSettings  map[string]string // of the source; read together with the users
	settingWarnings findings
}

func newMemory() memory {
	return memory{failures: map[string]error{}, remarks: map[string][]string{}, changedAt: map[string]time.Time{}}
}

// New returns a follower that does nothing until Run or Sync is called.
func New(l *link.Link, local Local) *Follower {
	return &Follower{
		link: l, local: local, hurry: make(chan struct{}, 1), busy: make(chan struct{}, 1), memory: newMemory(),
	}
}

// Run follows the source while this broker is the coordinator, until ctx ends.
func (f *Follower) Run(ctx context.Context) {
	for {
		_ = f.round(ctx, false) // it reports and logs an error that lasts
		if !retry.Sleep(ctx, hurriedInterval) {
			return
		}
		if !retry.SleepOrWake(ctx, interval-hurriedInterval, f.hurry) {
			return
		}
	}
}

// Hurry has Run begin its next round early, because a client waits for a new topic of the source.
func (f *Follower) Hurry() { async.Signal(f.hurry) }

// Sync copies everything now, on any broker. It fails if the source or the controller does, or if the ACLs cannot
// be copied. The problems of single topics are in the Report when it returns.
func (f *Follower) Sync(ctx context.Context) error { return f.round(ctx, true) }

// Report returns the lasting problems, and those that Sync has met and that persist.
func (f *Follower) Report() api.Report {
	f.mu.Lock()
	defer f.mu.Unlock()
	return api.Report{
		UsersToCreate: slices.Clone(f.report.UsersToCreate),
		Problems:      slices.Clone(f.report.Problems), Warnings: slices.Clone(f.report.Warnings),
	}
}

// round compares the clusters once. Unless it is complete, it reads only some topics' configs.
func (f *Follower) round(ctx context.Context, complete bool) error {
	select {
	case f.busy <- struct{}{}:
		defer func() { <-f.busy }()
	case <-ctx.Done():
		return fmt.Errorf("topics and ACLs are still being copied: %w", ctx.Err())
	}
	img := f.local.Image()
	m := img.Mirror(f.link.Mirror.Name)
	if m == nil || m.ID != f.link.Mirror.ID || m.Phase == state.Promoted ||
		!complete && link.Coordinator(img) != f.link.Broker {
		remarks := f.remarks
		f.memory = newMemory()
		if m != nil && m.Phase == state.Promoted {
			f.remarks = remarks
		}
		f.publish(nil)
		return nil
	}
	err := f.follow(ctx, complete)
	if ctx.Err() != nil {
		return cmp.Or(err, source.Explain(ctx.Err()))
	}
	f.publish(f.problems(err, complete))
	if err == nil && len(f.failures) > maxReported { // the report does not clear the topics that it leaves out
		return fmt.Errorf("%d topics have a problem: see `ottla mirror status`", len(f.failures))
	}
	return err
}

func (f *Follower) follow(ctx context.Context, complete bool) error {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	cluster, err := source.Describe(ctx, f.link.Client, f.link.Mirror.SourceClusterID, source.Query{})
	if err != nil {
		return err
	}
	v := newView(f.link.Mirror, f.link.Selection, f.local.Image(), f.local, cluster)
	chosen, aclErr := f.followACLs(ctx, v)
	if err := f.followTopics(ctx, v, f.dueTopics(v, complete, aclErr == nil)); err != nil {
		return cmp.Or(aclErr, err)
	}
	if aclErr != nil {
		return fmt.Errorf("ACLs and new topics are not being copied: %w", aclErr)
	}
	if complete || time.Since(f.usersRead) >= usersInterval {
		f.scramUsers, f.usersRead = readSCRAMUsers(ctx, f.link.Client), time.Now()
		if settings, err := readBrokerSettings(ctx, f.link.Client, cluster); err == nil { // the dry run reports errors
			f.brokerSettings = settings
		}
	}
	f.settingWarnings = differingSettings(f.brokerSettings, v.here)
	f.users = v.usersToCreate(f.scramUsers, chosen)
	return nil
}

// followACLs returns the ACLs that the mirror follows.
func (f *Follower) followACLs(ctx context.Context, v *view) ([]acl.ACL, error) {
	if v.mirror.Settings.SkipACLs {
		return nil, nil
	}
	listed, err := readACLs(ctx, f.link.Client)
	if err != nil || !listed.enforced {
		return nil, err
	}
	scope := v.scope(listed.valid)
	chosen, revoked := scope.chosen(), scope.revoked()
	f.aclWarnings = scope.warnings(listed, chosen)
	if len(revoked) > 0 { // the client asks the brokers in turn, and one may be behind
		again, err := readACLs(ctx, f.link.Client)
		if err != nil || !again.enforced {
			return nil, cmp.Or(err, errAuthorizersDiffer)
		}
		revoked = without(revoked, v.scope(again.valid).listed)
	}
	added := v.missing(chosen)
	if err = cmp.Or(scope.conflicts(added)...); err == nil {
		if err = f.submitACLs(ctx, added, revoked); !isRefusal(err) {
			return chosen, err
		}
	}
	// What restricts access must not wait for the operator. Revoking comes first, because no more ACLs may fit.
	denies := slices.DeleteFunc(only(acl.Deny, added), scope.locksOut)
	return chosen, cmp.Or(f.submitACLs(ctx, nil, only(acl.Allow, revoked)), f.submitACLs(ctx, denies, nil), err)
}

func (f *Follower) submitACLs(ctx context.Context, add, remove []acl.ACL) error {
	for _, change := range aclChanges(add, remove) {
		if err := f.link.Submit(ctx, state.Change{ACLs: &change}); err != nil {
			return fmt.Errorf("this cluster's controller has not stored the ACLs: %w", err)
		}
		f.link.Logger.Info("copied ACLs from the source", "added", len(change.Add), "removed", len(change.Remove))
	}
	return nil
}

// problems returns those that have lasted, out of a round's error and the topics' failures.
func (f *Follower) problems(err error, atOnce bool) findings {
	var all findings
	all.add("", err)
	for _, topic := range slices.Sorted(maps.Keys(f.failures)) {
		all.add(topic, f.failures[topic])
	}
	now, before := time.Now(), f.reportFrom
	f.reportFrom = map[string]time.Time{}
	for _, p := range all {
		f.reportFrom[p.Topic] = cmp.Or(before[p.Topic], now.Add(lasting))
		if atOnce && p.Topic != "" { // Sync returns the other
			f.reportFrom[p.Topic] = now
		}
	}
	return slices.DeleteFunc(all, func(p api.Finding) bool { return now.Before(f.reportFrom[p.Topic]) })
}

func (f *Follower) publish(problems findings) {
	warnings := slices.Concat(f.aclWarnings, f.settingWarnings)
	warnings.addRemarks(f.allRemarks())
	report := api.Report{UsersToCreate: f.users, Problems: problems.bounded(), Warnings: warnings.bounded()}
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(report.Problems) > len(f.report.Problems) {
		f.link.Logger.Warn("cannot copy all topics, configs and ACLs: see `ottla mirror status`",
			"problems", len(problems), "first", problems[0].Text)
	}
	f.report = report
}
