package queue

import (
	"errors"
	"fmt"
	"maps"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/protocol"
)

func TestOffsetsFinishedWithoutADeliverySurviveARestart(t *testing.T) {
	p := newPartition(t, func(*Settings) {})
	p.append(10)
	for _, step := range []struct {
		from, to protocol.Offset
		want     string // the start offset, and the finished runs
	}{
		{3, 4, "0 map[3:3]"}, {7, 9, "0 map[3:3 7:8]"}, {5, 5, "0 map[3:3 7:8]"}, {6, 2, "0 map[3:3 7:8]"},
		{-5, 3, "4 map[7:8]"}, {0, 10, "10 map[]"},
	} {
		if _, err := p.Finish(p.now, step.from, step.to); err != nil {
			t.Fatal(err)
		}
		p.work()
		p.restart()
		expectEqual(t, "state", fmt.Sprint(p.Counts(p.now).StartOffset, maps.Collect(p.Finished())), step.want)
	}
	if _, err := p.Finish(p.now, 10, 11); !errors.Is(err, kerr.OffsetNotAvailable) {
		t.Errorf("finishing an offset that is not written: %v", err)
	}
}
