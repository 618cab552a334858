package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/async"
	"ottla/internal/base/nullable"
	"ottla/internal/base/tagged"
	"ottla/internal/meta/report"
	"ottla/protocol"
)

// Reports is what the brokers of a cluster report about themselves.
type Reports struct {
	Nodes []NodeReport // every registered broker, by id
	// History has the last hour, oldest first; see report.Merge. It is empty unless it was asked for.
	History []report.Point
}

// NodeReport is one node's report, or the reason why there is none.
type NodeReport struct {
	ID      int32
	Address string
	Rack    string
	// Report is nil if Err is not. Err is ErrFenced, ErrNoReport, CLUSTER_AUTHORIZATION_FAILED for a
	// user without Describe on the cluster, or why the node did not answer.
	Report *report.Node
	Err    error
	// The node's clock is ahead of this process's by ClockOffset ± ClockError.
	ClockOffset, ClockError time.Duration

	received time.Time
}

var (
	// ErrNoReport means that a node answers, but is Apache Kafka or a version of ottla without reports.
	ErrNoReport = errors.New("the node's version does not report on its host")
	// ErrFenced means that a broker was not asked, because the cluster counts it as down.
	ErrFenced = errors.New("the node is down")
)

// ReportTimeout bounds the wait for a node that is frozen but not fenced yet.
const ReportTimeout = 3 * time.Second

// ReadReports asks all live brokers for their reports at once, and with history also for their
// samples. It works without a metadata quorum. It fails only if the brokers cannot be listed: one
// that does not answer within 3 s, or before ctx ends, has an Err.
func ReadReports(ctx context.Context, cl *kgo.Client, history bool) (*Reports, error) {
	described, err := DescribeEndpoints(ctx, cl, BrokerEndpoints)
	if err != nil {
		return nil, err
	}
	r := &Reports{Nodes: NodesToAsk(described.Brokers)}
	async.Times(len(r.Nodes), func(i int) {
		if n := &r.Nodes[i]; n.Err == nil {
			n.Read(ctx, cl.Broker(int(n.ID)), history)
		}
	})
	if history {
		r.History = mergeHistories(r.Nodes)
	}
	return r, nil
}

// NodesToAsk lists the nodes by id. Fenced ones have their Err already.
func NodesToAsk(described []kmsg.DescribeClusterResponseBroker) []NodeReport {
	nodes := make([]NodeReport, len(described))
	for i, b := range described {
		nodes[i] = NodeReport{ID: b.NodeID, Address: JoinHostPort(b.Host, b.Port)}
		nodes[i].Rack = nullable.OrEmpty(b.Rack)
		if b.IsFenced {
			nodes[i].Err = ErrFenced
		}
	}
	slices.SortFunc(nodes, func(a, b NodeReport) int { return cmp.Compare(a.ID, b.ID) })
	return nodes
}

// Read asks one node for its report.
func (n *NodeReport) Read(ctx context.Context, node kmsg.Requestor, history bool) {
	ctx, cancel := context.WithTimeout(ctx, ReportTimeout)
	defer cancel()
	req := kmsg.NewPtrDescribeClusterRequest()
	query := []byte{0}
	if history {
		query[0] = 1
	}
	req.UnknownTags.Set(protocol.ReportTag, query)
	sent := time.Now()
	resp, err := req.RequestWith(ctx, node)
	n.received = time.Now()
	if n.Report, n.Err = nil, Plain(err); err != nil {
		return
	}
	if n.Report, n.Err = reportIn(resp); n.Err == nil {
		n.ClockError = n.received.Sub(sent) / 2
		n.ClockOffset = n.Report.Clock.Sub(sent.Add(n.ClockError))
	}
}

func reportIn(resp *kmsg.DescribeClusterResponse) (*report.Node, error) {
	encoded := tagged.Value(&resp.UnknownTags, protocol.ReportTag)
	switch err := kerr.ErrorForCode(resp.ErrorCode); {
	case err != nil && !errors.Is(err, kerr.MismatchedEndpointType): // a controller that ignores the tag
		return nil, err
	case encoded == nil:
		return nil, ErrNoReport
	}
	r := new(report.Node)
	if err := json.Unmarshal(encoded, r); err != nil {
		return nil, fmt.Errorf("cannot decode the node's report: %w", err)
	}
	return r, nil
}

// mergeHistories places each node's samples by its uptime and the time at which its report arrived,
// so the nodes' wall clocks play no part. The history ends where the samples of all nodes still reach.
func mergeHistories(nodes []NodeReport) []report.Point {
	var timelines []report.Timeline
	var end time.Time
	for _, n := range nodes {
		if n.Report == nil {
			continue
		}
		timelines = append(timelines, report.Timeline{
			Started: n.received.Add(-n.Report.Uptime()), Samples: n.Report.Samples,
		})
		if end.IsZero() || n.received.Before(end) {
			end = n.received
		}
	}
	return report.Merge(timelines, end)
}
