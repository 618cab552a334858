package handlers

import (
	"context"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

// describer returns the coordinator that answers req, whose groups are already authorised.
func (r *request) describer(req *kmsg.DescribeGroupsRequest) coordinator {
	asked := false
	req.UnknownTags.Each(func(tag uint32, _ []byte) { asked = asked || tag == explainTag })
	if !asked || len(req.Groups) != 1 || r.Explainer == nil {
		return r.Groups
	}
	return explainingGroups{r.Groups, r.Explainer}
}

// explainingGroups adds explainTag to the description of one group. If the explanation fails, its
// error becomes the group's.
type explainingGroups struct {
	groups    Groups
	explainer GroupExplainer
}

func (e explainingGroups) Submit(c protocol.Client, req kmsg.Request, done func(kmsg.Response)) {
	e.groups.Submit(c, req, func(resp kmsg.Response) {
		described := resp.(*kmsg.DescribeGroupsResponse)
		if g := &described.Groups[0]; g.ErrorCode != 0 || g.State == "Dead" {
			done(resp)
			return
		}
		// This callback must not block, and Explain waits for the group's shard.
		go func() {
			described.Groups[0].ErrorCode = protocol.ErrorCode(e.attach(described))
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
	b, err := json.Marshal(explanation)
	if err == nil {
		resp.UnknownTags.Set(explainTag, b)
	}
	return err
}
