package delivery

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/meta/lease"
	"ottla/protocol"
	"ottla/protocol/sharestatus"
)

// finish durably marks dead letters as redriven or discarded.
func (p *partition) finish(ctx context.Context, r sharestatus.Range) error {
	if !isRedrivePosition(p.key.Group) {
		return protocol.Errorf(kerr.InvalidRequest, "Only the group of a redrive can finish records without a delivery.")
	}
	return p.changeAndWait(ctx, func(now int64) (uint64, error) {
		return p.machine.Finish(now, protocol.Offset(r.From), protocol.Offset(r.To))
	})
}

// lane returns sharestatus.Partition.Lane. The caller holds mu.
func (p *partition) lane() uint32 { return uint32(p.seal(lease.Receipt{})) }

// finishedRanges answers Query.ListFinished. The caller holds mu.
func (p *partition) finishedRanges() []sharestatus.Range {
	ranges := []sharestatus.Range{}
	for first, last := range p.machine.Finished() {
		if len(ranges) == sharestatus.MaxFinished {
			break
		}
		ranges = append(ranges, sharestatus.Range{From: int64(first), To: int64(last) + 1})
	}
	return ranges
}
