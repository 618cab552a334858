package group

import (
	"encoding/binary"
	"hash/maphash"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/internal/budget"
	"ottla/group/kind"
	"ottla/group/runtime"
	"ottla/group/share"
	"ottla/internal/base/fair"
	"ottla/log/timeline"
	"ottla/protocol"
)

// This file estimates the memory of a shard's groups, and refuses requests that would take too much.

// A pool is the state that one budget limits. Each has its own, so that leaked share groups do not
// keep a consumer from committing, and old offsets do not keep a member from joining.
type pool int

const (
	groupPool pool = iota // with the committed offsets
	memberPool
	sharePool
	pools
)

func newBudgets(o Options) [pools]*budget.Budget {
	return [pools]*budget.Budget{
		groupPool:  newBudget(o, "ottla.groups.max.bytes", "groups and committed offsets", "Delete unused groups"),
		memberPool: newBudget(o, "ottla.group.members.max.bytes", "group members", "Stop unneeded consumers"),
		sharePool: newBudget(o, "ottla.share.groups.max.bytes", "share groups and their partitions",
			"Delete unused share groups"),
	}
}

func newBudget(o Options, setting, contents, remedy string) *budget.Budget {
	return budget.New(budget.Options{
		Setting: setting, Contents: contents, Remedy: remedy, Limit: cachedSetting(o, setting),
		Logger: o.Logger,
	})
}

// cachedSetting returns a function that reads a broker config, and parses it only after a change.
func cachedSetting(o Options, name string) func() int64 {
	type parsed struct{ version, value int64 }
	var cache atomic.Pointer[parsed]
	return func() int64 {
		cluster, p := o.Cluster(), cache.Load()
		if version := cluster.Versions().Configs; p == nil || p.version != version {
			p = &parsed{version, cluster.Config("").Int(name)}
			cache.Store(p)
		}
		return p.value
	}
}

// When a record that makes the state larger can be refused.
type refusable int

const (
	never refusable = iota // the coordinator needs it to serve the members that it has admitted
	ifNew
	always
)

// recordCost says what the replayed form of a record type takes, roughly.
type recordCost struct {
	pool         pool
	perValueByte int64
	refusable    refusable
}

const sharePartitionsRecord = 15

// recordCosts has the record types of groups. Offsets are counted by offsets.Store.
var recordCosts = map[int16]recordCost{
	groupKey: {groupPool, 0, never}, // its value lists the members; see costOf

	partitionCountKey: {groupPool, 0, ifNew}, resetFenceKey: {groupPool, 0, never},

	3: {groupPool, 1, ifNew}, 6: {groupPool, 1, never}, // consumer groups: epoch, assignment epoch
	5: {memberPool, 3, always}, 16: {memberPool, 3, never}, // subscription, resolved regular expression
	7: {memberPool, 8, never}, 8: {memberPool, 16, never}, // target and current assignment

	11: {sharePool, 1, ifNew}, 12: {sharePool, 1, never}, sharePartitionsRecord: {sharePool, 0, always},
	10: {memberPool, 3, always}, 13: {memberPool, 8, never}, 14: {memberPool, 8, never},

	17: {groupPool, 1, ifNew}, 20: {groupPool, 1, never}, 23: {groupPool, 4, always}, // streams groups; 23: topology
	19: {memberPool, 3, always}, 21: {memberPool, 8, never}, 22: {memberPool, 16, never},
}

// Bytes of memory apart from the strings in the records.
const (
	recordOverhead         = 640
	sharePartitionOverhead = 320 // in the share coordinator, which also keeps the group id for each
)

// usage is bytes by pool.
type usage [pools]int64

func (u usage) plus(v usage, times int64) usage {
	for p := range u {
		u[p] += times * v[p]
	}
	return u
}

func typeOfRecord(r runtime.Record) int16 { return int16(binary.BigEndian.Uint16(r.Key)) }

func costOf(r runtime.Record) (u usage) {
	recordType := typeOfRecord(r)
	c, known := recordCosts[recordType]
	if !known || r.Value == nil {
		return u
	}
	key, value := int64(len(r.Key)), int64(len(r.Value))
	u[c.pool] = recordOverhead + 2*key + c.perValueByte*value
	switch recordType {
	case groupKey:
		u[memberPool] = value
	case sharePartitionsRecord:
		u[sharePool] += int64(share.CountPartitions(r.Value)) * (sharePartitionOverhead + key)
	}
	return u
}

// ledger is the estimated memory of the records that a shard has replayed. It rolls back with them.
type ledger struct {
	seed     maphash.Seed
	byKey    *timeline.Map[uint64, usage] // by the hash of the record's key
	total    *timeline.Value[usage]
	accounts [pools]budget.Account
}

func newLedger(t *timeline.Timeline) ledger {
	return ledger{
		seed: maphash.MakeSeed(), byKey: timeline.NewMap[uint64, usage](t), total: timeline.NewValue(t, usage{}),
	}
}

func (l *ledger) apply(r runtime.Record) {
	key, cost := maphash.Bytes(l.seed, r.Key), costOf(r)
	before, _ := l.byKey.Get(key)
	switch {
	case cost == before:
		return
	case r.Value == nil:
		l.byKey.Delete(key)
	default:
		l.byKey.Set(key, cost)
	}
	l.total.Set(l.total.Get().plus(cost, 1).plus(before, -1))
}

// growth is what the refusable ones of the records would add.
func (l *ledger) growth(records []runtime.Record) (sum usage) {
	for _, r := range records {
		before, exists := l.byKey.Get(maphash.Bytes(l.seed, r.Key))
		if when := recordCosts[typeOfRecord(r)].refusable; when == always || when == ifNew && !exists {
			sum = sum.plus(costOf(r), 1).plus(before, -1)
		}
	}
	return sum
}

func (l *ledger) close() {
	for p := range l.accounts {
		l.accounts[p].Close()
	}
}

func (s *Shard) usage() usage {
	members := s.groups.MemberBytes() + s.streams.TaskOffsetBytes()
	return s.ledger.total.Get().plus(usage{groupPool: s.offsets.Bytes(), memberPool: members}, 1)
}

// publishUsage tells the budgets what the shard holds. Only a loaded shard does, because one whose
// load is given up is never closed.
func (s *Shard) publishUsage() {
	if s.loadedAt.IsZero() {
		return
	}
	u := s.usage()
	for p := range u {
		s.ledger.accounts[p].Publish(u[p])
	}
}

// admit returns the refusal, with a message, unless a group's growth fits into the budgets.
func (s *Shard) admit(now time.Time, group string, growth usage, refusal *kerr.Error) error {
	if growth == (usage{}) {
		return nil
	}
	s.publishUsage()
	r := budget.Request{ID: group, NewGroup: !s.typeOf(group).Has(group), Refusal: refusal}
	for p := range growth {
		r.Bytes = growth[p]
		if r.NewGroup {
			r.Leaks = func() bool { return s.fillsPool(group, pool(p)) }
		}
		if err := s.ledger.accounts[p].Admit(now, r); err != nil {
			return err
		}
	}
	return nil
}

// fillsPool reports whether groups with names like this one are a large part of those that use a pool.
func (s *Shard) fillsPool(group string, p pool) bool {
	var all int64
	users := func(yield func(string, struct{}) bool) {
		for _, t := range s.types {
			for id := range t.IDs() {
				if !s.usesPool(t, id, p) {
					continue
				}
				all++
				if !yield(id, struct{}{}) {
					return
				}
			}
		}
	}
	related := fair.Held(group, users, func(string, struct{}) int64 { return 1 })
	return fair.Fills(related, all)
}

func (s *Shard) usesPool(t kind.Groups, group string, p pool) bool {
	shares, isShare := t.(*share.Groups)
	switch {
	case p != memberPool:
		return isShare == (p == sharePool)
	case isShare:
		return shares.HasMembers(group)
	}
	_, empty := t.EmptySince(group)
	return !empty
}

// admitEffects checks a decision that has been made. If it is refused, its effects fail like a write
// that could not be appended, which undoes what the decision did to the soft state.
func (s *Shard) admitEffects(now time.Time, group string, e runtime.Effects) error {
	err := s.admit(now, group, s.ledger.growth(e.Records), kerr.GroupMaxSizeReached)
	if err != nil && e.Failed != nil {
		e.Failed(err)
	}
	return err
}

// admitClassicJoin checks a JoinGroup before it is decided, because its member is soft state.
func (s *Shard) admitClassicJoin(now time.Time, client protocol.Client, req *kmsg.JoinGroupRequest) error {
	growth := usage{memberPool: s.groups.JoinGrowth(client, req)}
	if !s.typeOf(req.Group).Has(req.Group) {
		growth[groupPool] = recordOverhead + 2*int64(len(req.Group))
	}
	return s.admit(now, req.Group, growth, kerr.GroupMaxSizeReached)
}

// admitClassicSync checks the assignments that a group's leader sends.
func (s *Shard) admitClassicSync(now time.Time, req *kmsg.SyncGroupRequest) error {
	return s.admit(now, req.Group, usage{memberPool: s.groups.SyncGrowth(req)}, kerr.GroupMaxSizeReached)
}

// fitTaskOffsets removes the task offsets from a streams heartbeat if they do not fit. They are only hints
// for the assignor, so the member stays in its group.
func (s *Shard) fitTaskOffsets(now time.Time, req *kmsg.StreamsGroupHeartbeatRequest) {
	if s.admit(now, req.Group, usage{memberPool: s.streams.TaskOffsetGrowth(req)}, kerr.GroupMaxSizeReached) != nil {
		req.TaskOffsets, req.TaskEndOffsets = nil, nil
	}
}

// admitCommit refuses only commits for new partitions, or with much longer metadata.
func (s *Shard) admitCommit(now time.Time, req *kmsg.OffsetCommitRequest) error {
	growth := usage{groupPool: s.offsets.Growth(req, s.settings.MaxMetadata)}
	return s.admit(now, req.Group, growth, kerr.InvalidCommitOffsetSize)
}
