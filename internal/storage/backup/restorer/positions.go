package restorer

// This file brings the positions of a moment to the coordinators. It has both ends of version 0 of peer.KeyPositions.

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/group"
	"ottla/group/offsets"
	"ottla/group/share/state"
	"ottla/internal/base/async"
	"ottla/internal/base/phrase"
	"ottla/internal/base/retry"
	"ottla/internal/meta/topicrestore"
	"ottla/internal/storage/backup/archive"
	"ottla/protocol"
)

const (
	offsetsPerCall = 50 // with the largest metadata they still fit into one write
	groupsAtOnce   = 16
	// callTimeout covers the election after a broker's failure, and the load of a coordinator.
	callTimeout = 30 * time.Second
)

// positionsCall asks a group's coordinator to take offsets or, without any, to initialize a share group's state.
type positionsCall struct {
	Group   []byte // JSON would alter a string that is not UTF-8
	Topic   protocol.TopicID
	Offsets []pastOffset
}

type pastOffset struct {
	Partition int32
	Offset    protocol.Offset
	Metadata  []byte
	AtStart   bool // see offsets.Commit
}

// planPositions decides whether the copy gets the positions of the original, and notes that for the caller.
func (s *service) planPositions(
	by topicrestore.Caller, m *moment, req topicrestore.Request, plan *topicrestore.Begin,
) error {
	const none = "groups and queues get no positions in the copy, "
	img, origin := s.LiveImage(), &plan.Origin
	isSecondCopy := req.As != origin.Topic && (img.TopicByID(origin.ID) != nil || img.Topic(origin.Topic) != nil)
	var note string
	switch {
	case img.MetadataLevel() < record.LevelOfUsableRestores:
		note = none + "because the cluster's upgrade is not finalized"
	case req.Positions != nil && !*req.Positions:
		note = none + "as you have asked"
	case req.As != origin.Topic && !by.Administrator: // the groups may be those of other users
		note = none + "because under another name that needs Alter on the cluster"
	case req.Positions == nil && isSecondCopy:
		note = none + "because " + origin.Topic + " still exists, and they would show as lag; --positions restores them"
	default:
		origin.AwaitsPositions, plan.Queues = true, m.image.QueuesFor(origin.Topic)
		note = "groups and queues get their positions of that moment, and so repeat what they have consumed since"
	}
	if req.Positions != nil && *req.Positions && !origin.AwaitsPositions {
		return protocol.Errorf(kerr.PolicyViolation, "Leave --positions out: %s.", note)
	}
	origin.Changes = append(origin.Changes, note)
	return nil
}

// restorePositions is the first task of the leader of partition 0. Each of its steps may be repeated.
func (j *job) restorePositions(ctx context.Context, img *image.Image) error {
	if !img.AwaitsPositions(j.id) || img.Partition(j.id, 0).Leader != j.s.ID {
		return nil
	}
	origin := img.RestoreOrigin(j.id)
	m, err := j.s.openOrigin(ctx, origin)
	if err != nil {
		return err
	}
	failed := func(err error) error {
		if errors.Is(err, archive.ErrNoMoment) {
			return err
		}
		return fmt.Errorf("cannot restore the positions of the groups: %w; to do without them, run `%s`, and restore "+
			"the topic with --positions=false", err, cancelCommand(img, j.id))
	}
	past, err := readPositions(ctx, m, origin.ID, origin.Topic)
	if err != nil {
		return failed(err)
	}
	var skipped []string
	for part := range slices.Chunk(j.groupRestores(past, origin.Topic, img.RestorePartitions(j.id)), groupsAtOnce) {
		for n, err := range async.Map(part, func(g groupRestore) error { return g.run(ctx) }) {
			if protocol.ErrorCode(err) == kerr.GroupIDNotFound.Code {
				j.s.Logger.Warn("a group gets no position in a restored topic, because it has another type now",
					slog.String("topic", origin.Topic), slog.Any("error", err))
				skipped = append(skipped, fmt.Sprintf("%.200q", part[n].id))
			} else if err != nil {
				return failed(err)
			}
		}
	}
	slices.Sort(skipped)
	return j.report(ctx, topicrestore.Complete{ID: j.id, Positions: true, SkippedGroups: phrase.Abbreviate(skipped)})
}

// groupRestore gives one group its position.
type groupRestore struct {
	id  string
	run func(context.Context) error
}

func (j *job) groupRestores(
	past *pastPositions, name string, partitions []topicrestore.Partition,
) (all []groupRestore) {
	groups := map[string]map[int32]offsets.Commit{}
	for _, store := range past.offsets {
		for _, c := range store.Stored() {
			if c.TopicID != past.topic && (!c.TopicID.IsZero() || c.Key.Topic != name) {
				continue
			}
			if groups[c.Group] == nil {
				groups[c.Group] = map[int32]offsets.Commit{}
			}
			groups[c.Group][c.Key.Partition] = c.Commit
		}
	}
	for id, commits := range groups {
		run := func(ctx context.Context) error { return j.restoreOffsets(ctx, id, commits, partitions) }
		all = append(all, groupRestore{id, run})
	}
	shares := map[string]map[state.Key]*state.Replay{}
	for _, replay := range past.shares {
		for _, key := range replay.Keys() {
			if shares[key.Group] == nil {
				shares[key.Group] = map[state.Key]*state.Replay{}
			}
			shares[key.Group][key] = replay
		}
	}
	for id, states := range shares {
		run := func(ctx context.Context) error { return j.restoreShares(ctx, id, states, partitions) }
		all = append(all, groupRestore{id, run})
	}
	return all
}

func (j *job) restoreOffsets(
	ctx context.Context, id string, commits map[int32]offsets.Commit, partitions []topicrestore.Partition,
) error {
	var list []pastOffset
	for n, p := range partitions {
		if c, ok := commits[int32(n)]; ok {
			list = append(list, pastOffset{int32(n), min(c.Offset, p.End), []byte(c.Metadata), c.AtStart})
		}
	}
	for part := range slices.Chunk(list, offsetsPerCall) {
		if err := j.s.callCoordinator(ctx, positionsCall{Group: []byte(id), Topic: j.id, Offsets: part}); err != nil {
			return err
		}
	}
	return nil
}

func (j *job) restoreShares(
	ctx context.Context, id string, states map[state.Key]*state.Replay, partitions []topicrestore.Partition,
) error {
	if err := j.s.callCoordinator(ctx, positionsCall{Group: []byte(id), Topic: j.id}); err != nil {
		return err
	}
	return cmp.Or(async.Map(slices.Collect(maps.Keys(states)), func(key state.Key) error {
		if int(key.Partition) >= len(partitions) {
			return nil
		}
		return j.s.peers.Shares.Restore(ctx, states[key], key, j.id, partitions[key.Partition].End)
	})...)
}

// callCoordinator repeats a call while the coordinator moves or loads. The job's own retry would read the backup again.
func (s *service) callCoordinator(ctx context.Context, call positionsCall) error {
	request, err := json.Marshal(call)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	backoff := retry.Backoff{First: 10 * time.Millisecond, Max: time.Second}
	for {
		err := s.sendToCoordinator(ctx, string(call.Group), request)
		if err == nil || protocol.ErrorCode(err) == kerr.GroupIDNotFound.Code || !backoff.Wait(ctx) {
			return err
		}
	}
}

func (s *service) sendToCoordinator(ctx context.Context, id string, request []byte) (err error) {
	t := s.Image().Topic(group.Topic)
	if t == nil {
		return cmp.Or(async.AwaitError(ctx, s.TopicCreator(group.Topic)), error(kerr.CoordinatorNotAvailable))
	}
	switch leader := t.Partitions[protocol.Shard(id, len(t.Partitions))].Leader; leader {
	case protocol.NoBroker:
		err = kerr.CoordinatorNotAvailable
	case s.ID:
		_, err = s.servePositions(ctx, request)
	default:
		_, err = s.coordinators.Call(ctx, leader, request)
	}
	return err
}

func (s *service) servePositions(ctx context.Context, request []byte) ([]byte, error) {
	var call positionsCall
	if err := json.Unmarshal(request, &call); err != nil {
		return nil, err
	}
	if len(call.Offsets) == 0 {
		return nil, s.peers.Groups.RestoreShareGroup(ctx, string(call.Group), call.Topic)
	}
	commits := map[int32]offsets.Commit{}
	for _, o := range call.Offsets {
		commits[o.Partition] = offsets.Commit{Offset: o.Offset, Metadata: string(o.Metadata), AtStart: o.AtStart}
	}
	return nil, s.peers.Groups.RestoreOffsets(ctx, string(call.Group), call.Topic, commits)
}
