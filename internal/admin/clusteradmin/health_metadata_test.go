package clusteradmin

import (
	"context"
	"encoding/binary"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/marker"
	"ottla/internal/health"
	"ottla/internal/meta/finding"
)

type fullController struct{}

func (fullController) Request(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	resp := fakeResponse(req.Key()).(*kmsg.DescribeQuorumResponse)
	resp.UnknownTags.Set(marker.MetadataFullTag, binary.AppendUvarint(nil, 230<<20))
	return resp, nil
}

func TestFullMetadataIsAProblemWithItsSize(t *testing.T) {
	q, err := describeQuorum(t.Context(), fullController{})
	if err != nil {
		t.Fatal(err)
	}
	findings := func(q *health.Quorum) []finding.Finding {
		return finding.List((&health.Cluster{Quorum: q}).Findings(time.Time{}), "")
	}
	if got := findings(&q.facts); finding.Problems(got) != 1 || !strings.Contains(got[0].Message, "230 MiB") {
		t.Errorf("%+v", got)
	}
	if findings(nil) != nil || findings(&health.Quorum{}) != nil {
		t.Error("a finding without the tag")
	}
}
