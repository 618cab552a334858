package clusteradmin

import (
	"context"
	"encoding/binary"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/base/marker"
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
	if got := fullMetadata(q); admin.Problems(got) != 1 || !strings.Contains(got[0].Message, "230 MiB") {
		t.Errorf("%+v", got)
	}
	if fullMetadata(nil) != nil || fullMetadata(&Quorum{}) != nil {
		t.Error("a finding without the tag")
	}
}
