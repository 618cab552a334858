package handlers

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The log refuses the marker as mirrored, but the controller does not confirm that the topic still is.
func TestStaleLeaderOfAPromotedTopicDoesNotAcknowledgeAMarker(t *testing.T) {
	for _, catchingUp := range []error{nil, kerr.NotController} {
		b := newBroker(t)
		b.p0.err = kerr.PolicyViolation
		b.controller.decide = func(req kmsg.Request) (kmsg.Response, error) { return req.ResponseKind(), catchingUp }
		done := make(chan *kmsg.WriteTxnMarkersResponse, 1)
		b.WriteMarkers(markersOf("t", 0), func(resp *kmsg.WriteTxnMarkersResponse) { done <- resp })
		code := (<-done).Markers[0].Topics[0].Partitions[0].ErrorCode
		if asked := len(b.controller.requests()); code != kerr.NotLeaderForPartition.Code || asked != 1 {
			t.Errorf("code %d after %d requests to the controller", code, asked)
		}
	}
}
