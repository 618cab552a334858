package health

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/record"
	"ottla/internal/base/marker"
	"ottla/internal/base/phrase"
	"ottla/internal/base/remedy"
	"ottla/internal/meta/finding"
	"ottla/internal/meta/report"
	"ottla/protocol"
)

// voterSilence is how long the leader may not have heard from a voter.
const voterSilence = 2 * time.Second

// Quorum is what the active controller says about the metadata quorum and its own work. All but Leader and Voters
// are empty for Apache Kafka.
type Quorum struct {
	Leader    int32
	Voters    []Voter
	Changing  bool // it does not have its intended voters yet
	Joining   bool // a node has begun to join, and has not registered yet
	FullBytes uint64
	Rebuilds  []protocol.Rebuild
	Work      []protocol.PlannedWork
	Upgrade   *protocol.Upgrade
}

// Voter is a voter of the quorum.
type Voter struct {
	ID          int32 // -1: its data directory was lost
	LastFetchMs int64 // by the leader's clock; -1 if this leader has not heard from it
}

// QuorumRequest returns the request whose response ReadQuorum takes.
func QuorumRequest() *kmsg.DescribeQuorumRequest {
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Topics = []kmsg.DescribeQuorumRequestTopic{{
		Topic: protocol.MetadataTopic, Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{Partition: 0}},
	}}
	return req
}

// ReadQuorum returns what a response says, or its error.
func ReadQuorum(resp *kmsg.DescribeQuorumResponse) (*Quorum, error) {
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return nil, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return nil, errors.New("the response does not describe exactly one partition")
	}
	p := &resp.Topics[0].Partitions[0]
	q, err := &Quorum{Leader: p.LeaderID}, kerr.ErrorForCode(p.ErrorCode)
	for _, v := range p.CurrentVoters {
		q.Voters = append(q.Voters, Voter{v.ReplicaID, v.LastFetchTimestamp})
	}
	resp.UnknownTags.Each(func(tag uint32, value []byte) {
		switch tag {
		case protocol.VotersChangingTag:
			q.Changing = true
		case protocol.JoiningTag:
			q.Joining = true
		case marker.MetadataFullTag:
			q.FullBytes, _ = binary.Uvarint(value)
		case protocol.RebuildsTag:
			q.Rebuilds = protocol.ParseRebuilds(value)
		case protocol.PlannedWorkTag:
			err = cmp.Or(err, json.Unmarshal(value, &q.Work))
		case protocol.UpgradeTag:
			err = cmp.Or(err, json.Unmarshal(value, &q.Upgrade))
		}
	})
	if err != nil {
		return nil, err
	}
	return q, nil
}

// voter returns the voter with the given node id, or nil. q may be nil.
func (q *Quorum) voter(id int32) *Voter {
	if q == nil {
		return nil
	}
	if i := slices.IndexFunc(q.Voters, func(v Voter) bool { return v.ID == id }); i >= 0 {
		return &q.Voters[i]
	}
	return nil
}

// NoQuorum is the finding for a lost metadata quorum; silent names the nodes that do not answer.
func NoQuorum(silent []string) finding.Raised {
	f := finding.NoQuorum.At(finding.NoNode, "the metadata quorum is lost: no node that answers can reach a leader "+
		"backed by a majority of the voters. Leaders cannot be elected, topics cannot change, and writes may hang")
	if len(silent) > 0 {
		f.Fact += ". Not answering: " + phrase.Abbreviate(silent)
	}
	return f
}

// SilentVoters reports the voters that the leader does not hear from, unless they are down or have stepped aside.
func (c *Cluster) SilentVoters() (found []finding.Raised) {
	q := c.Quorum
	if q == nil {
		return nil
	}
	leader := q.voter(q.Leader)
	if leader == nil || leader.LastFetchMs < 0 {
		return nil // DescribeQuorum version 0 has no timestamps
	}
	for _, v := range q.Voters {
		heard := v.LastFetchMs >= 0 && leader.LastFetchMs-v.LastFetchMs <= voterSilence.Milliseconds()
		switch b := c.broker(v.ID); {
		case heard || (b != nil && !b.Live) || c.Marks[v.ID] != nil:
		case v.ID < 0:
			found = append(found, finding.VoterDown.At(v.ID,
				"one of the metadata quorum's %d voters has lost its data directory", len(q.Voters)).
				Advise("Start another controller, which takes over its vote"))
		default:
			found = append(found, finding.VoterDown.At(v.ID,
				"node %d, one of the metadata quorum's %d voters, does not answer the quorum's leader", v.ID, len(q.Voters)))
		}
	}
	return found
}

// findings reports a cluster that is still forming, or whose metadata is full. q may be nil.
func (q *Quorum) findings() (found []finding.Raised) {
	if q == nil {
		return nil
	}
	if q.Changing { // a new cluster of three nodes has one voter for a moment
		found = append(found, finding.VotersChanging.At(finding.NoNode,
			"the metadata quorum is changing its voters, and has %d so far", len(q.Voters)))
	}
	if q.Joining { // topics that are created meanwhile get fewer replicas
		found = append(found, finding.Joining.At(finding.NoNode, "a node is joining the cluster and has not registered yet"))
	}
	if q.FullBytes > 0 {
		found = append(found, finding.MetadataFull.At(finding.NoNode, "the cluster metadata takes %d MiB, so new "+
			"partitions are refused. Beyond 256 MiB, a node that is new or far behind cannot fetch it", q.FullBytes>>20))
	}
	return found
}

// rebuildAdvice says what the active controller does about the replicas of a broker that is down, and names the next
// step. remedy is what brings the broker back. q may be nil.
func (q *Quorum) rebuildAdvice(down finding.Raised, repair string) string {
	var r protocol.Rebuild
	if q != nil {
		for _, each := range q.Rebuilds {
			if int32(each.Broker) == down.Node {
				r = each
			}
		}
	}
	decommission := remedy.Decommission.On(down.Node).String()
	byHand := repair + ". If it is gone for good, " + decommission
	if len(down.Partitions) == 0 {
		return "It holds no replicas. " + byHand
	}
	switch r.State {
	case protocol.RebuildWaiting:
		return fmt.Sprintf("%s, or its replicas will be rebuilt on other brokers in %s. To start that now, %s",
			repair, phrase.RoundedDuration(r.Wait), decommission)
	case protocol.RebuildRunning:
		return "Its replicas are being rebuilt on other brokers. " + byHand
	case protocol.RebuildOff:
		return "Automatic rebuilding is turned off (ottla.rebuild.after.ms). " + byHand
	case protocol.RebuildDrained:
		return "Its replicas are not rebuilt automatically, because it is drained. " + byHand
	case protocol.RebuildManyDown:
		return "Its replicas are not rebuilt automatically while so many brokers are down. " + byHand
	case protocol.RebuildNoSource:
		return "Its replicas cannot be rebuilt: their partitions have no in-sync replica to copy from. " + repair
	case protocol.RebuildNoTarget:
		return "No other broker can take its replicas. " + repair + ", with an empty disk if its own is lost. " +
			"If it is gone for good, add a node in its place and " + decommission
	}
	return repair + ". If it is gone for good, add a node in its place and " + decommission
}

// pendingUpgrade reports the features that wait for finalization.
func (c *Cluster) pendingUpgrade() []finding.Raised {
	if c.Quorum == nil || c.Quorum.Upgrade == nil || len(c.Quorum.Upgrade.Features) == 0 {
		return nil
	}
	u := c.Quorum.Upgrade
	var features []string
	for _, p := range u.Features {
		features = append(features, fmt.Sprintf("%s %d (now %d)", p.Name, p.Target, p.Level))
	}
	f := finding.NotFinalized.At(finding.NoNode, "the upgrade is not finalized, so the previous version can return. "+
		"These features wait: %s", strings.Join(features, ", "))
	f.Advice = upgradeAdvice(u)
	hasStore := slices.ContainsFunc(c.reports(), func(n *report.Node) bool { return n.HasStore })
	isUnprotected := slices.ContainsFunc(u.Features, func(p protocol.PendingFeature) bool {
		return p.Name == record.Feature && p.Level >= record.LevelOfTiering && p.Level < record.LevelOfCustody
	})
	if hasStore && isUnprotected {
		f.Advice += ". Until then, an outdated copy of the object store can go unnoticed, a crash after an unclean " +
			"election can reuse the offsets of diskless records, and health does not show what a recovery undoes"
	}
	return []finding.Raised{f}
}

func upgradeAdvice(u *protocol.Upgrade) string {
	switch {
	case len(u.Outdated) > 0:
		return "Upgrade " + phrase.AllOfNodes(u.Outdated) + ", then run `ottla cluster finalize`"
	case u.FinalizeAtMs <= 0:
		return "Automatic finalization is off: run `ottla cluster finalize` to turn them on"
	}
	advice := "They are turned on at " + time.UnixMilli(u.FinalizeAtMs).UTC().Format(time.RFC3339)
	if len(u.Down) > 0 {
		advice += " if no broker is down by then"
	}
	return advice + ", or when you run `ottla cluster finalize`"
}
