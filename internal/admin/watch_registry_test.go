package admin

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

func TestWatchTellsRegistryWritesFromReads(t *testing.T) {
	for line, want := range map[string]bool{
		"GET /subjects/a/versions":                 false,
		"POST /subjects/versions":                  false,
		"POST /compatibility/subjects/a/versions":  false,
		"POST /subjects/a/versions?normalize=true": true,
		"PUT /mode":          true,
		"DELETE /subjects/a": true,
	} {
		req := kmsg.NewPtrDescribeClusterRequest()
		req.UnknownTags.Set(protocol.RegistryTag, []byte(line+"\n"))
		frame := kmsg.NewRequestFormatter().AppendRequest(nil, req, 1)
		if classify(frame).change != want || !classify(frame).anyBroker {
			t.Errorf("%s: got %+v", line, classify(frame))
		}
	}
}
