package handlers

import (
	"testing"

	"ottla/log"
	"ottla/protocol/peer"
	"ottla/protocol/server"
)

// pendingWatermarks is a subscription with so many partitions to answer, and so many new high watermarks.
type pendingWatermarks struct {
	Subscription
	answers, watermarks int
}

func (s *pendingWatermarks) Next(_ int, _ bool, p *peer.PartitionResponse, _ *log.Range) bool {
	return takePending(&s.answers, p)
}

func (s *pendingWatermarks) NextOffsets(p *peer.PartitionResponse) bool {
	return takePending(&s.watermarks, p)
}

func takePending(left *int, p *peer.PartitionResponse) bool {
	if *left == 0 {
		return false
	}
	*left--
	*p = peer.PartitionResponse{HighWatermark: 1, DivergingEpoch: -1}
	p.Partition = int32(*left)
	return true
}

func TestReplicateLimitsTheHighWatermarksOfAResponse(t *testing.T) {
	const pending = 20_000
	for name, c := range map[string]struct {
		answers, want int
		waitIsOver    bool
	}{
		"still waiting":    {},
		"nothing else":     {waitIsOver: true, want: 16_000},
		"beside an answer": {waitIsOver: true, answers: 1, want: 1000},
	} {
		for _, version := range []int16{peer.MinReplicateVersion, peer.AgeReplicateVersion} {
			sub := &pendingWatermarks{answers: c.answers, watermarks: pending}
			call := &server.Call{Version: version}
			(&replicateCall{sub: sub, maxBytes: 1}).answer(call, c.waitIsOver)
			response, err := peer.ScanReplicated(call.Reply.Buf(), version)
			sent := -c.answers
			for p := new(peer.PartitionResponse); response.Next(p); {
				sent++
			}
			if err != nil || response.Err() != nil || sent != c.want || sub.watermarks != pending-sent {
				t.Errorf("%s, version %d: sent %d and kept %d, want %d sent; errors: %v, %v",
					name, version, sent, sub.watermarks, c.want, err, response.Err())
			}
		}
	}
}
