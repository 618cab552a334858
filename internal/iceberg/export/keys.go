package export

import (
	"context"
	"errors"

	"ottla/log/batch"
)

// A leader looks for keys in the last sampledOffsets of up to sampledPartitions that have records.
const sampledOffsets, sampledPartitions = 100, 4

// SampleKeys answers Request.SampleKeys.
func (e *Exporter) SampleKeys(ctx context.Context, r Request) (resp Response, _ error) {
	var malformed error
	visit := func(_ batch.Header, whole []byte, visible bool) bool {
		if visible {
			malformed = batch.Stream(whole, batch.MaxDecompressed, smallUpload, func(r *batch.Record, _ bool) bool {
				resp.SawRecord, resp.SawKey = true, r.Key != nil
				return !resp.SawKey
			})
		}
		return !resp.SawKey && malformed == nil
	}
	for i, sampled := 0, 0; i < len(r.Partitions) && sampled < sampledPartitions && !resp.SawKey; i++ {
		l, err := e.o.Leader(r.TopicID, r.Partitions[i].Partition)
		if err != nil {
			return resp, err
		}
		o, err := l.Offsets()
		if err == nil && o.LogStart < o.LastStable {
			sampled++
			err = l.Scan(ctx, max(o.LogStart, o.LastStable-sampledOffsets), o.LastStable, visit)
		}
		if err != nil || malformed != nil {
			return resp, errors.Join(err, malformed)
		}
	}
	return resp, nil
}
