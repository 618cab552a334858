package console

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
)

// tieredLeader has partition 0 on its disk, loads 1 in a second, never loads 2 and fails to load 3.
type tieredLeader struct{ elapsed func() time.Duration }

func (l tieredLeader) Request(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	var topic kmsg.FetchResponseTopic
	for _, asked := range req.(*kmsg.FetchRequest).Topics[0].Partitions {
		p := kmsg.FetchResponseTopicPartition{Partition: asked.Partition}
		switch {
		case p.Partition == 3:
			p.ErrorCode = kerr.KafkaStorageError.Code
		case p.Partition == 2, p.Partition == 1 && l.elapsed() < time.Second:
			p.ErrorCode = kerr.OffsetNotAvailable.Code
		default:
			p.RecordBatches = []byte("records")
		}
		topic.Partitions = append(topic.Partitions, p)
	}
	return &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{topic}}, nil
}

func TestRecordsInTieredStorageAreAwaitedAndNeverTakenForAGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var wanted []wantedRecords
		answers := 0
		for index, want := range []error{nil, nil, errLoading, errUnreadable} {
			p := &partitionLayout{topic: &topicLayout{}}
			p.Partition = int32(index)
			wanted = append(wanted, wantedRecords{p, 0, 100, func(f admin.Fetched, err error) {
				if answers++; err != want || (len(f.Batches) > 0) != (want == nil) {
					t.Errorf("partition %d: %q, error %v", index, f.Batches, err)
				}
			}})
		}
		began := time.Now()
		leader := tieredLeader{func() time.Duration { return time.Since(began) }}
		fetchLoaded(t.Context(), t.Context(), leader, wanted, 0)
		if answers != len(wanted) {
			t.Errorf("%d answers", answers)
		}
	})
}
