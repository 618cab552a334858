package handlers

import (
	"encoding/json"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/tagged"
)

// explainTag is ottla's tagged field in DescribeGroups v5 and later. In a request for exactly one
// group it is empty and asks for the group's GroupExplanation. In the response it holds that as JSON.
// Other brokers ignore the field.
const explainTag = 10_000

// AskExplanation makes req, which must name one group, ask for what ReadExplanation returns.
func AskExplanation(req *kmsg.DescribeGroupsRequest) { req.UnknownTags.Set(explainTag, nil) }

// ReadExplanation returns the explanation in resp, or nil if the broker sent none.
func ReadExplanation(resp *kmsg.DescribeGroupsResponse) (e *GroupExplanation, err error) {
	if b, found := tagged.Find(&resp.UnknownTags, explainTag); found {
		err = json.Unmarshal(b, &e)
	}
	if err != nil {
		return nil, fmt.Errorf("decoding the group's explanation: %w", err)
	}
	return e, nil
}
