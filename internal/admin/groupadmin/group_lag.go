package groupadmin

import (
	"context"
	"errors"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/protocol"
)

// ClientFactory returns a new client of the cluster with the given options. The caller closes it.
type ClientFactory func(context.Context, ...kgo.Opt) (*kgo.Client, error)

// GroupLags describes groups of any type and their lag in records, sorted by name. The error of one
// group is in its Error method; for a group that does not exist it is kerr.GroupIDNotFound.
func GroupLags(ctx context.Context, cl *kgo.Client, names ...string) ([]kadm.DescribedGroupLag, error) {
	lags, err := kadm.NewClient(cl).Lag(ctx, names...)
	if err != nil {
		return nil, err
	}
	sorted := lags.Sorted()
	for i := range sorted {
		dropNotes(sorted[i].Lag)
		if l := &sorted[i]; notClassic(l.State, l.Error()) {
			listed, err := FindGroup(ctx, cl, l.Group)
			if l.DescribeErr = err; err == nil {
				*l = DescribeGroups(ctx, cl, listed)[0].DescribedGroupLag
			}
		}
	}
	return sorted, nil
}

// dropNotes removes the topics that a group does not read, and in which it has only committed metadata without an
// offset, such as the progress of a topic's copy.
func dropNotes(lag kadm.GroupLag) {
	maps.DeleteFunc(lag, func(_ string, partitions map[int32]kadm.GroupMemberLag) (hasNote bool) {
		for _, p := range partitions {
			if p.Commit.At >= 0 || p.Member != nil {
				return false
			}
			hasNote = hasNote || p.Commit.Metadata != ""
		}
		return hasNote
	})
}

// UnreadTimes holds the timestamp of the first record that a group has not consumed, by partition.
// The zero time says that only transaction markers, aborted records and redriven ones are left.
type UnreadTimes map[protocol.TopicPartition]time.Time

// unreadTimeout is how long FirstUnread goes on without finding another record. A partition may end
// in records that compaction has removed, and then none will come.
const unreadTimeout = 3 * time.Second

// FirstUnread fetches one record from each partition on which the group lags. As for the lag metrics, the
// records of an open transaction count, and aborted ones do not. A partition that returns none in time, or that
// the caller may not read, is left out. If ctx ends first, the times found so far are returned with its error.
// It sets the lag in l to 0 where nothing is left to read: some clients commit no offset beyond their last record.
func FirstUnread(ctx context.Context, newClient ClientFactory, l *kadm.DescribedGroupLag) (UnreadTimes, error) {
	s := unreadSearch{newClient: newClient, lag: l.Lag, times: UnreadTimes{}}
	from := map[protocol.TopicPartition]int64{}
	for _, p := range l.Lag.Sorted() {
		if p.Err == nil && p.Lag > 0 {
			from[protocol.TopicPartition{Topic: p.Topic, Partition: p.Partition}] = max(p.Commit.At, p.Start.Offset)
		}
	}
	if len(from) == 0 {
		return s.times, nil
	}
	for committed := false; len(from) > 0 && ctx.Err() == nil; committed = !committed {
		var err error
		if from, err = s.read(ctx, from, committed); err != nil {
			return nil, err
		}
	}
	for tp, at := range s.times {
		if p := l.Lag[tp.Topic][tp.Partition]; at.IsZero() {
			p.Lag = 0
			l.Lag[tp.Topic][tp.Partition] = p
		}
	}
	return s.times, ctx.Err()
}

// unreadSearch alternates between the isolation levels: only read_committed drops aborted records, and only
// read_uncommitted gets past the last stable offset.
type unreadSearch struct {
	newClient ClientFactory
	lag       kadm.GroupLag
	times     UnreadTimes
}

// read searches at one isolation level, and empties missing as it goes. It returns the offsets from which
// partitions need the other level.
func (s *unreadSearch) read(
	ctx context.Context, missing map[protocol.TopicPartition]int64, committed bool,
) (map[protocol.TopicPartition]int64, error) {
	offsets, isolation := map[string]map[int32]kgo.Offset{}, kgo.ReadUncommitted()
	if committed {
		isolation = kgo.ReadCommitted()
	}
	for tp, at := range missing {
		if offsets[tp.Topic] == nil {
			offsets[tp.Topic] = map[int32]kgo.Offset{}
		}
		offsets[tp.Topic][tp.Partition] = kgo.NewOffset().At(at)
	}
	// A broker returns a larger batch too, but only for one partition of each request.
	cl, err := s.newClient(ctx, kgo.ConsumePartitions(offsets), kgo.FetchMaxPartitionBytes(32<<10),
		kgo.FetchMaxWait(100*time.Millisecond), kgo.DisableFetchSessions(),
		kgo.FetchIsolationLevel(isolation), kgo.KeepControlRecords())
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	polling, cancel := context.WithCancel(ctx)
	defer cancel()
	timeout := time.AfterFunc(admin.LeaderWait(ctx, unreadTimeout), cancel)
	defer timeout.Stop()
	other := map[protocol.TopicPartition]int64{}
	for len(missing) > 0 && polling.Err() == nil {
		pause := map[string][]int32{}
		cl.PollFetches(polling).EachPartition(func(p kgo.FetchTopicPartition) {
			if errors.Is(p.Err, kerr.TopicAuthorizationFailed) {
				maps.DeleteFunc(missing, func(tp protocol.TopicPartition, _ int64) bool { return tp.Topic == p.Topic })
			}
			tp := protocol.TopicPartition{Topic: p.Topic, Partition: p.Partition}
			if _, wanted := missing[tp]; wanted && s.examine(tp, &p.FetchPartition, committed, other) {
				delete(missing, tp)
				pause[p.Topic] = append(pause[p.Topic], p.Partition)
				timeout.Reset(admin.LeaderWait(ctx, unreadTimeout))
			}
		})
		cl.PauseFetchPartitions(pause)
	}
	for tp, at := range missing {
		if SkipEmpty(ctx, cl, tp.Topic, tp.Partition, at, committed) >= s.lag[tp.Topic][tp.Partition].End.Offset {
			s.times[tp] = time.Time{}
		}
	}
	return other, nil
}

// examine adds a partition to s.times or to other, and reports whether its records were enough for that.
func (s *unreadSearch) examine(
	tp protocol.TopicPartition, p *kgo.FetchPartition, committed bool, other map[protocol.TopicPartition]int64,
) bool {
	for _, r := range p.Records {
		mayBeAborted := !committed && r.Attrs.IsTransactional() && r.Offset < p.LastStableOffset
		switch isMarker := r.Attrs.IsControl(); {
		case !isMarker && mayBeAborted:
			other[tp] = r.Offset
		case !isMarker:
			s.times[tp] = r.Timestamp
		case r.Offset+1 >= s.lag[tp.Topic][tp.Partition].End.Offset:
			s.times[tp] = time.Time{}
		case committed && r.Offset+1 >= p.LastStableOffset:
			other[tp] = r.Offset + 1
		default:
			continue
		}
		return true
	}
	return false
}

// LagSeconds is the age of the partition's first unread record: 0 if the group has consumed
// everything, nil if the age is not known or the record's timestamp is evidently wrong.
func (u UnreadTimes) LagSeconds(p *kadm.GroupMemberLag, now time.Time) *float64 {
	at, known := u[protocol.TopicPartition{Topic: p.Topic, Partition: p.Partition}]
	switch {
	case p.Lag == 0, known && at.IsZero():
		return new(0.0)
	case !known, at.Sub(now) > time.Hour, at.UTC().Year() == 1970: // the last one is in seconds
		return nil
	}
	age := max(0, now.Sub(at).Round(time.Millisecond)) // a producer's clock may be ahead
	return new(float64(age.Milliseconds()) / 1000)     // Seconds can give 3.8529999999999998
}
