package handlers

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/tagged"
	"ottla/protocol"
)

// describer returns the coordinator that answers req, whose groups are already authorised.
func (r *request) describer(req *kmsg.DescribeGroupsRequest) coordinator {
	asked := tagged.Has(&req.UnknownTags, explainTag)
	if !asked || len(req.Groups) != 1 || r.Explainer == nil {
		return r.Groups
	}
	return explainingGroups{r.Groups, r.Explainer, r.requesterOf(r.call)}
}

// explainingGroups adds explainTag to the description of one group, also if that is not found because
// it is not a classic group. If the explanation fails, its error becomes the group's.
type explainingGroups struct {
	groups    Groups
	explainer GroupExplainer
	caller    requester
}

func (e explainingGroups) Submit(c protocol.Client, req kmsg.Request, done func(kmsg.Response)) {
	e.groups.Submit(c, req, func(resp kmsg.Response) {
		described := resp.(*kmsg.DescribeGroupsResponse)
		g := &described.Groups[0]
		if g.ErrorCode != 0 && g.ErrorCode != kerr.GroupIDNotFound.Code {
			done(resp)
			return
		}
		// This callback must not block, and Explain waits for the group's shard.
		go func() {
			if err := e.attach(described); err != nil && !(g.State == "Dead" && errors.Is(err, kerr.GroupIDNotFound)) {
				g.ErrorCode, g.ErrorMessage = protocol.ErrorCode(err), nil
			}
			done(resp)
		}()
	})
}

func (e explainingGroups) attach(resp *kmsg.DescribeGroupsResponse) error {
	ctx, cancel := context.WithTimeout(context.Background(), defaultTimeout)
	defer cancel()
	explanation, err := e.explainer.Explain(ctx, resp.Groups[0].Group)
	if err != nil {
		return err
	}
	if !explanation.Authorize(e.caller.mayDescribe) {
		return kerr.TopicAuthorizationFailed
	}
	b, err := json.Marshal(explanation)
	if err == nil {
		resp.UnknownTags.Set(explainTag, b)
	}
	return err
}

// Authorize reports whether a reader may have the explanation, by the rule of ConsumerGroupDescribe for the topics of
// its members. As OffsetFetch does, it leaves out the offsets of the topics that the reader may not describe.
func (e *GroupExplanation) Authorize(mayDescribe func(topic string) bool) bool {
	hidden := func(partition string) bool {
		return !mayDescribe(partition[:max(strings.LastIndexByte(partition, '-'), 0)])
	}
	for _, m := range e.Members {
		if m.Pending == nil || e.Type != "consumer" { // a streams group names tasks
			continue
		}
		if slices.ContainsFunc(slices.Concat(m.Pending.Revoking, m.Pending.Awaiting), hidden) {
			return false
		}
	}
	var visible []PendingOffsets
	for _, p := range e.PendingOffsets {
		p.Partitions = slices.DeleteFunc(p.Partitions, hidden)
		if len(p.Partitions) > 0 {
			visible = append(visible, p)
		}
	}
	e.PendingOffsets = visible
	return true
}
