package log

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/batch"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/queueheader"
)

func TestARetryIsNotRefusedForHavingAged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := openAging(t, vfs.NewMem())
		timestamp := nowMs() - queueheader.CopiedAfterMs + 1000
		send := func(sequence protocol.Sequence) (info AppendInfo, err error) {
			b := batch.NewBuilder()
			b.ProducerID, b.ProducerEpoch, b.BaseSequence = 7, 0, sequence
			b.Add(timestamp, nil, nil, batch.RecordHeader{Key: queueheader.Delay, Value: fmt.Append(nil, 72*hourMs)})
			err = l.Append(b.Build(nil), AppendOptions{}, &info)
			return info, err
		}
		if _, err := send(0); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second)
		if info, err := send(0); err != nil || !info.Duplicate {
			t.Errorf("the retry: %+v, %v", info, err)
		}
		if _, err := send(1); !errors.Is(err, kerr.InvalidRecord) {
			t.Errorf("a new batch: %v", err)
		}
	})
}
