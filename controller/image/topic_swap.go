package image

import (
	"encoding/json"
	"slices"

	"ottla/controller/record"
	"ottla/internal/meta/topicrestore"
	"ottla/protocol"
)

// These resources have an internal config for some topics. Its name is the topic's id, and its value is JSON.
const (
	restoreSwaps   = "/restore.swaps"
	restoreReturns = "/restore.returns"
	autoCreated    = "/auto.created"
)

// Swap returns nil unless a topic is on its way from the trash to the place of a live one. The caller may change the
// result.
func (i *Image) Swap(id protocol.TopicID) *topicrestore.Swap {
	if len(i.Config(internalScope, restoreSwaps)) == 0 { // spares requests the allocations below
		return nil
	}
	var swap *topicrestore.Swap
	i.decodeRestore(restoreSwaps, id, &swap)
	return swap
}

// SwappingTopics returns the topics that have a Swap, also for a Live view.
func (i *Image) SwappingTopics() []*Topic {
	if len(i.Config(internalScope, restoreSwaps)) == 0 { // a view may allocate
		return nil
	}
	return i.WithTrash().topicsWith(restoreSwaps)
}

// SwapFor returns the topic that is about to get a name, or has only just got it, with its Swap. Both are nil if there
// is none.
func (i *Image) SwapFor(name string) (*Topic, *topicrestore.Swap) {
	for _, t := range i.SwappingTopics() {
		if swap := i.Swap(t.ID); swap.Name == name {
			return t, swap
		}
	}
	return nil, nil
}

// InSwap returns the topics that have a Swap, and their sources.
func (i *Image) InSwap() (ids []protocol.TopicID) {
	for _, t := range i.SwappingTopics() {
		ids = append(ids, t.ID)
		for _, source := range i.Swap(t.ID).Sources {
			ids = append(ids, source.ID)
		}
	}
	return ids
}

// InRepartition reports whether a topic is the source or the copy of a repartition.
func (i *Image) InRepartition(t *Topic) bool {
	return slices.ContainsFunc(i.SwappingTopics(), func(copied *Topic) bool {
		swap := i.Swap(copied.ID)
		return swap.Repartition != nil && (copied.ID == t.ID || swap.HasSource(t.ID))
	})
}

// NeverNamed reports whether a topic in the trash was created there, to take a name in a swap.
func (i *Image) NeverNamed(id protocol.TopicID) bool {
	swap := i.Swap(id)
	return swap != nil && (swap.Repartition != nil || i.Restoring(id))
}

// HeldUntilMs returns the HoldUntilMs of the swap that is about to take a topic's name, or 0.
func (i *Image) HeldUntilMs(t *Topic) int64 {
	if _, swap := i.SwapFor(t.Name); swap != nil {
		return swap.HoldUntilMs
	}
	return 0
}

// Unfinished reports whether only a restore may write to a topic, and no client may read it.
func (i *Image) Unfinished(id protocol.TopicID) bool {
	swap := i.Swap(id)
	return i.Restoring(id) || (swap != nil && swap.Phase >= topicrestore.Copying)
}

// HasOfflinePartition reports whether a partition has no leader.
func (t *Topic) HasOfflinePartition() bool {
	return slices.ContainsFunc(t.Partitions, func(p Partition) bool { return p.Leader == protocol.NoBroker })
}

// NextLeaderEpochs returns the leader epoch that each partition gets next.
func (t *Topic) NextLeaderEpochs() (epochs []protocol.LeaderEpoch) {
	for n := range t.Partitions {
		epochs = append(epochs, t.Partitions[n].LeaderEpoch+1)
	}
	return epochs
}

// SwapRecords returns the records that set Swap, which may be nil.
func (i *Image) SwapRecords(id protocol.TopicID, swap *topicrestore.Swap) []*record.Record {
	return i.encodeRestore(restoreSwaps, id, swap)
}

// Return is the zero value unless a topic has left the trash, or has had a Swap.
func (i *Image) Return(id protocol.TopicID) topicrestore.Return {
	returns := i.Config(internalScope, restoreReturns)
	if len(returns) == 0 || returns[id.String()] == "" {
		return topicrestore.Return{}
	}
	var r topicrestore.Return
	if err := json.Unmarshal([]byte(returns[id.String()]), &r); err != nil {
		panic(err) // only encodeRestore writes it
	}
	return r
}

// returnSummary is the part of a Return that offset commits and producers need, decoded once.
type returnSummary struct {
	ms         int64
	hasOutcome bool
	keys       *topicrestore.KeyCheck
}

// ReturnTime returns the Ms of a topic's Return, and whether that has an Outcome. It allocates nothing.
func (i *Image) ReturnTime(id protocol.TopicID) (ms int64, hasOutcome bool) {
	r := i.returns.shard(hashID(id))[id]
	return r.ms, r.hasOutcome
}

// KeyCheck returns the Keys of a topic's Return, which the caller must not change. It allocates nothing.
func (i *Image) KeyCheck(id protocol.TopicID) *topicrestore.KeyCheck {
	return i.returns.shard(hashID(id))[id].keys
}

// indexReturn follows a config of restoreReturns.
func (e *editor) indexReturn(c *record.Config) {
	id, err := protocol.ParseID(c.Name)
	if err != nil {
		return // a config of a group that has the resource's name
	}
	if c.GetValue() == "" {
		e.returns.remove(hashID(id), id)
		return
	}
	var r topicrestore.Return
	if err := json.Unmarshal([]byte(c.GetValue()), &r); err != nil {
		e.bug("cannot note the restore of topic id %v: %v", id, err)
	}
	e.returns.set(hashID(id), id, returnSummary{ms: r.Ms, hasOutcome: r.Outcome != nil, keys: r.Keys})
}

// ReturnRecords returns the records that set Return.
func (i *Image) ReturnRecords(id protocol.TopicID, r topicrestore.Return) []*record.Record {
	return i.encodeRestore(restoreReturns, id, r)
}

// AutoCreated reports whether a client's request has created a topic, when an earlier one of its name might have been
// restored.
func (i *Image) AutoCreated(id protocol.TopicID) bool {
	return i.Config(internalScope, autoCreated)[id.String()] != ""
}

// AutoCreatedRecords returns the records that set AutoCreated.
func (i *Image) AutoCreatedRecords(id protocol.TopicID, automatic bool) []*record.Record {
	if !automatic {
		return i.encodeRestore(autoCreated, id, nil)
	}
	return i.encodeRestore(autoCreated, id, true)
}

func (i *Image) forgetSwapRecords(id protocol.TopicID) []*record.Record {
	return slices.Concat(i.SwapRecords(id, nil), i.encodeRestore(restoreReturns, id, nil), i.AutoCreatedRecords(id, false))
}
