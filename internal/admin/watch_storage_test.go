package admin

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/meta/topicrestore"
	"ottla/internal/storage/status"
	"ottla/protocol"
)

func TestWatchTellsStorageChangesFromOtherOperations(t *testing.T) {
	for op, want := range map[status.Op]bool{
		status.RetryTable: true, status.DropTable: true, status.Release: true, status.PreviewLoss: false, status.Flush: false,
		status.Adopt: true, status.Reclaim: true, status.AcceptLoss: true, status.ResumeRetry: true, status.Verify: false,
	} {
		if got := classify(taggedFrame(protocol.StorageCommandTag, `{"op":"`+string(op)+`"}`)).change; got != want {
			t.Errorf("%s: is a change: %t", op, got)
		}
	}
	if !classify(taggedFrame(topicrestore.Tag, `{"topic":"a","as":"b"}`)).change {
		t.Error("the restore of a topic is no change")
	}
}

func taggedFrame(tag uint32, body string) []byte {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(tag, []byte(body))
	return kmsg.NewRequestFormatter().AppendRequest(nil, req, 1)
}
