package handlers

import (
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

func TestDescribeGroupsExplainsOneGroupOnRequest(t *testing.T) {
	b := newBroker(t)
	o := b.Options
	o.Explainer = fakeExplainer{"moved": kerr.NotCoordinator}
	b.Handlers = New(o)
	with(func() { b.groups.decide = answerGroups })
	c := b.dial(t)
	check := func(name string, tagged bool, groups []string, want *GroupExplanation, wantCode int16) {
		t.Helper()
		req := kmsg.NewPtrDescribeGroupsRequest()
		req.Groups = groups
		if tagged {
			AskExplanation(req)
		}
		resp := ask[*kmsg.DescribeGroupsResponse](c, 5, req)
		got, err := ReadExplanation(resp)
		if err != nil || !reflect.DeepEqual(got, want) || resp.Groups[0].ErrorCode != wantCode {
			t.Errorf("%s: explanation %+v, %v, groups %+v", name, got, err, resp.Groups)
		}
	}
	one := []string{explained.Group}
	check("asked", true, one, &explained, 0)
	check("not asked", false, one, nil, 0)
	check("two groups", true, []string{explained.Group, "other"}, nil, 0)
	check("coordinator moved", true, []string{"moved"}, nil, kerr.NotCoordinator.Code)
	b.denyGroup(protocol.OpDescribe, explained.Group)
	check("denied", true, one, nil, kerr.GroupAuthorizationFailed.Code)
}
