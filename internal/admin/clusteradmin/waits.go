package clusteradmin

import (
	"context"

	"ottla/internal/health"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// AnyNode asks ExplainWaits about all work.
const AnyNode = -1

// ExplainWaits returns a sentence, without its full stop, for each reason why the controller does not
// move partitions away from a node at present.
func ExplainWaits(ctx context.Context, r kmsg.Requestor, node int32) (sentences []string, _ error) {
	q, err := describeQuorum(ctx, r)
	if err != nil {
		return nil, err
	}
	for _, w := range q.facts.Work {
		if w.Waiting && w.Count > 0 && (node == AnyNode || w.Node == node) {
			sentences = append(sentences, health.DescribeWork(w))
		}
	}
	return sentences, nil
}
