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
	if !e.maySee(explanation) {
		return kerr.TopicAuthorizationFailed
	}
	b, err := json.Marshal(explanation)
	if err == nil {
		resp.UnknownTags.Set(explainTag, b)
	}
	return err
}

// maySee applies the rule of ConsumerGroupDescribe to the topics that an explanation names.
func (e explainingGroups) maySee(explanation GroupExplanation) bool {
	return !slices.ContainsFunc(explanation.Topics(), func(topic string) bool { return !e.caller.mayDescribe(topic) })
}

// Topics returns the topics that the explanation names, sorted. Its reader needs Describe on them.
func (e GroupExplanation) Topics() (topics []string) {
	for _, m := range e.Members {
		if m.Pending == nil || e.Type != "consumer" { // a streams group names tasks
			continue
		}
		for _, partition := range slices.Concat(m.Pending.Revoking, m.Pending.Awaiting) {
			topics = append(topics, partition[:max(strings.LastIndexByte(partition, '-'), 0)])
		}
	}
	slices.Sort(topics)
	return slices.Compact(topics)
}
