package storage

// Switching tiering off makes each replica's local start offset its log start offset, and a leader imposes its own on
// the followers. So the replicas must agree first. They agree on the highest local start offset, unless that would
// delete records which local retention keeps on another replica. The controller accepts the switch only while all
// replicas are in sync, so none misses the agreement.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/internal/base/retry"
	"ottla/internal/storage/sabotage"
	"ottla/internal/storage/status"
	"ottla/log"
	"ottla/protocol"
)

const (
	// pinDuration outlasts the request that switches tiering off, and the spreading of that change.
	pinDuration = time.Minute
	// A follower moves its start only up to the tiered end that it has heard of, so it may need several attempts.
	pinAttempts, pinPause = 20, 250 * time.Millisecond
)

// brokerStart is the answer of one replica.
type brokerStart struct {
	status.ReplicaStart
	broker protocol.BrokerID
}

// topicStarts has the answers of a topic's replicas, by partition.
type topicStarts [][]brokerStart

// highest returns the offset at which each partition would start without tiering. A replica whose log starts on its
// disk counts for nothing, because retention or DeleteRecords has put it there.
func (t topicStarts) highest() map[int32]int64 {
	starts := map[int32]int64{}
	for _, r := range slices.Concat(t...) {
		if r.LocalStart > r.LogStart {
			starts[r.Partition] = max(starts[r.Partition], r.LocalStart)
		}
	}
	return starts
}

// agree reports whether switching off leaves every replica with the same records.
func (t topicStarts) agree() bool {
	starts := t.highest()
	return !slices.ContainsFunc(slices.Concat(t...), func(r brokerStart) bool {
		return r.LocalStart < starts[r.Partition]
	})
}

// refusal returns an error if a replica would lose records that its local retention keeps.
func (t topicStarts) refusal(topic string) error {
	var total int64
	var example string
	starts := t.highest()
	for _, replicas := range t {
		fullest := slices.MaxFunc(replicas, func(a, b brokerStart) int { return cmp.Compare(a.Retained, b.Retained) })
		total += fullest.Retained
		if fullest.Retained > 0 && example == "" {
			example = fmt.Sprintf("broker %d has %s-%d from offset %d on, but another replica only from %d on",
				fullest.broker, topic, fullest.Partition, fullest.LocalStart, starts[fullest.Partition])
		}
	}
	if total == 0 {
		return nil
	}
	return protocol.Errorf(kerr.InvalidConfig, "Switching tiered storage off would also delete %d records that local "+
		"retention keeps, because they are not on the disks of all replicas: %s. To keep them, leave tiering on with "+
		"`remote.log.copy.disable=true`, or first reassign each such partition to only the broker that has them. "+
		"To accept the loss, add `local.retention.bytes=0` to this request.", total, example)
}

// CountSwitchOff returns how many offsets switching a topic's tiering off would delete, judging by the replicas that
// are in sync.
func (s *Service) CountSwitchOff(ctx context.Context, topic string) (records int64, _ error) {
	found, err := s.askReplicas(ctx, topic, status.SwitchOff{}, func(p *image.Partition) []protocol.BrokerID {
		return p.ISR
	})
	if err != nil {
		return 0, err
	}
	for partition, start := range found.highest() {
		var logStart int64
		for _, r := range found[partition] {
			logStart = max(logStart, r.LogStart)
		}
		records += max(0, start-logStart)
	}
	return records, nil
}

// PrepareSwitchOff makes the replicas of each partition agree on one local start offset. That deletes nothing from
// the store, so no record is lost if the switch then fails. set has the configs that are set with the switch.
func (s *Service) PrepareSwitchOff(ctx context.Context, topic string, set map[string]string, validateOnly bool) error {
	if sabotage.On(sabotage.SwitchOffUnprepared) {
		return nil
	}
	q := status.SwitchOff{
		RetentionMs: limitIn(set, "local.retention.ms"), RetentionBytes: limitIn(set, "local.retention.bytes"),
	}
	all := func(p *image.Partition) []protocol.BrokerID { return p.Replicas }
	// The first round finds the offsets, the second checks them, and the others pin them.
	for round := range 2 + pinAttempts {
		q.Pin = round >= 2
		found, err := s.askReplicas(ctx, topic, q, all)
		if err != nil {
			return protocol.Errorf(kerr.InvalidConfig, "Tiered storage cannot be switched off now: %v. "+
				"Try again when `ottla cluster health` passes.", err)
		}
		if err := found.refusal(topic); err != nil {
			return err
		}
		if (round == 1 && validateOnly) || (q.Pin && found.agree()) {
			return nil
		}
		q.Starts = found.highest()
		if q.Pin {
			retry.Sleep(ctx, pinPause) // if ctx ends, the next round fails
		}
	}
	return protocol.Errorf(kerr.InvalidConfig, "Tiered storage cannot be switched off now: not all replicas of %s "+
		"know what the object store has. Try again when `ottla cluster health` passes.", topic)
}

// limitIn returns the value of a retention config, or -1 if configs lacks it.
func limitIn(configs map[string]string, name string) int64 {
	limit, err := strconv.ParseInt(strings.TrimSpace(configs[name]), 10, 64)
	if err != nil { // the controller has checked those that are set
		return -1
	}
	return limit
}

// askReplicas returns an answer of each chosen replica of each partition, or an error.
func (s *Service) askReplicas(
	ctx context.Context, topic string, q status.SwitchOff, chosen func(*image.Partition) []protocol.BrokerID,
) (topicStarts, error) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	t := s.o.Cluster.Image().Topic(topic)
	if t == nil {
		return nil, errors.New("the topic does not exist")
	}
	answers := map[protocol.BrokerID]map[int32]status.ReplicaStart{}
	found := make(topicStarts, len(t.Partitions))
	for n := range t.Partitions {
		p := &t.Partitions[n]
		if p.Leader == protocol.NoBroker {
			return nil, fmt.Errorf("%s-%d has no leader", topic, n)
		}
		for _, broker := range chosen(p) {
			if answers[broker] == nil {
				starts, err := s.askLocalStarts(ctx, broker, topic, q)
				if err != nil {
					return nil, fmt.Errorf("broker %d cannot tell which records it has: %w", broker, err)
				}
				answers[broker] = starts
			}
			start, ok := answers[broker][int32(n)]
			if !ok || !slices.Contains(p.ISR, broker) {
				return nil, fmt.Errorf("the replica of %s-%d on broker %d is not in sync", topic, n, broker)
			}
			found[n] = append(found[n], brokerStart{start, broker})
		}
	}
	return found, nil
}

func (s *Service) askLocalStarts(
	ctx context.Context, broker protocol.BrokerID, topic string, q status.SwitchOff,
) (map[int32]status.ReplicaStart, error) {
	request := status.Request{Op: status.LocalStarts, Topic: topic, SwitchOff: &q}
	var resp status.Response
	var err error
	if broker == s.o.Broker {
		resp.LocalStarts, err = s.localStarts(request)
	} else {
		resp, err = s.o.Cluster.Ask(ctx, broker, request)
	}
	starts := map[int32]status.ReplicaStart{}
	for _, start := range resp.LocalStarts {
		starts[start.Partition] = start
	}
	return starts, err
}

// localStarts answers status.LocalStarts.
func (s *Service) localStarts(r status.Request) (starts []status.ReplicaStart, _ error) {
	t, q := s.o.Cluster.Image().Topic(r.Topic), r.SwitchOff
	if t == nil || q == nil {
		return nil, nil
	}
	for _, p := range s.o.Tier.Status() {
		if p.Held && p.Name.Topic == t.Name { // its log may yet be replaced
			return nil, fmt.Errorf("%s has not been compared with the object store yet", p.Name)
		}
	}
	for n := range int32(len(t.Partitions)) {
		if !slices.Contains(t.Partitions[n].ISR, s.o.Broker) {
			continue
		}
		l, _, err := s.o.Cluster.Replicas.ReplicaLog(t.ID, n)
		if err != nil {
			return nil, err
		}
		at := protocol.Offset(q.Starts[n])
		retained, err := retainedBelow(l, at, *q)
		if err == nil && q.Pin && retained == 0 {
			err = l.PinLocalStart(at, pinDuration)
		}
		if err != nil {
			return nil, err
		}
		local := l.LocalStartOffset() // first, so that retention cannot make the log look split
		starts = append(starts, status.ReplicaStart{
			Partition: n, LogStart: int64(l.LogStartOffset()), LocalStart: int64(local), Retained: retained,
		})
	}
	return starts, nil
}

// retainedBelow counts the offsets of l below at that local retention would keep if it deleted single records.
func retainedBelow(l *log.Log, at protocol.Offset, q status.SwitchOff) (int64, error) {
	from, own := l.LocalStartOffset(), l.Config().Tiering
	if at <= from {
		return 0, nil
	}
	if limit := lowerLimit(own.LocalRetentionBytes, q.RetentionBytes); limit >= 0 {
		if rest, err := l.BytesBetween(at, l.LogEndOffset()); err != nil || rest >= limit {
			return 0, err
		}
	}
	if limit := lowerLimit(own.LocalRetentionMs, q.RetentionMs); limit >= 0 {
		from = min(at, max(from, l.OffsetForArrival(time.Now().UnixMilli()-limit)))
	}
	return int64(at - from), nil
}

// lowerLimit returns the stricter of two retention limits, of which a negative one is none.
func lowerLimit(a, b int64) int64 {
	if a < 0 || b < 0 {
		return max(a, b)
	}
	return min(a, b)
}
