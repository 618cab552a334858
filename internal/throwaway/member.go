package throwaway

// This file runs inside a node of a Cluster. The parent has no Kafka client, because the listeners may ask for any
// login. It writes a request to a node's standard input instead, and reads the answer from its standard output.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin/apply"
	"ottla/internal/base/local"
	"ottla/internal/base/retry"
	"ottla/internal/health"
	"ottla/internal/throwaway/verbs"
)

// request is what the parent asks of a node: a wait, or else a command of package verbs.
type request struct {
	AwaitVoters, AwaitInSync bool
	Command                  json.RawMessage `json:",omitempty"`
	// Unreachable has the inter-broker address of each node that is killed, paused or cut off from this one.
	Unreachable map[int32]string
}

// Member is a running node of a Cluster.
type Member struct {
	ID      int32
	Admin   local.Admin
	Applied *apply.File // nil without --apply
}

// MemberProperties returns the properties that the parent has left for the node with this data directory.
func MemberProperties(data string) (properties map[string]string, err error) {
	text, err := os.ReadFile(data + propertiesSuffix)
	if err != nil {
		return nil, err
	}
	return properties, json.Unmarshal(text, &properties)
}

// Serve answers the parent's requests until in ends.
func (m Member) Serve(ctx context.Context, in io.Reader, out io.Writer) error {
	for requests := json.NewDecoder(in); ; {
		var r request
		if err := requests.Decode(&r); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		fields, err := m.execute(ctx, r)
		if err := writeAnswer(out, fields, err); err != nil {
			return err
		}
	}
}

func (m Member) execute(ctx context.Context, r request) (map[string]any, error) {
	switch {
	case r.AwaitVoters:
		return nil, m.await(ctx, "the metadata quorum has not got its voters", hasVoters)
	case r.AwaitInSync:
		return nil, m.await(ctx, fmt.Sprintf("node %d has not caught up with its leaders", m.ID),
			func(ctx context.Context, own kmsg.Requestor) (bool, error) {
				metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, own)
				return err == nil && isInSync(m.ID, metadata, r.Unreachable), err
			})
	}
	admin := m.Admin
	admin.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		for id, unreachable := range r.Unreachable { // a paused node would accept the connection, and never answer
			if address == unreachable {
				return nil, &net.OpError{Op: "dial", Net: network, Err: errUnreachable(int(id))}
			}
		}
		return m.Admin.Dial(ctx, network, address)
	}
	return verbs.Run(ctx, admin, m.Applied, r.Command)
}

// await repeats a check, which asks this node, until it holds.
func (m Member) await(ctx context.Context, failure string, holds func(context.Context, kmsg.Requestor) (bool, error),
) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(m.Admin.Seeds()...), kgo.Dialer(m.Admin.Dial), kgo.DisableClientMetrics())
	if err != nil {
		return err
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for {
		done, err := holds(ctx, cl.SeedBrokers()[0])
		if done {
			return nil
		}
		if !retry.Sleep(ctx, 10*time.Millisecond) {
			return fmt.Errorf("%s: %w", failure, errors.Join(ctx.Err(), err))
		}
	}
}

// hasVoters reports whether any one node can be killed. A new cluster serves clients while its first node is still the
// only voter of the metadata quorum.
func hasVoters(ctx context.Context, own kmsg.Requestor) (bool, error) {
	resp, err := health.QuorumRequest().RequestWith(ctx, own)
	if err != nil {
		return false, err
	}
	quorum, err := health.ReadQuorum(resp)
	return err == nil && !quorum.Changing, err
}

// isInSync reports whether a node is unfenced, and in the ISR of each of its partitions whose leader it reaches. Until
// then, a test that kills the next node could kill a partition's only in-sync replica.
func isInSync(id int32, metadata *kmsg.MetadataResponse, unreachable map[int32]string) bool {
	for _, topic := range metadata.Topics {
		for _, p := range topic.Partitions {
			reachesLeader := p.Leader >= 0 && unreachable[p.Leader] == ""
			if reachesLeader && slices.Contains(p.Replicas, id) && !slices.Contains(p.ISR, id) {
				return false
			}
		}
	}
	return slices.ContainsFunc(metadata.Brokers, func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == id })
}
