package importer

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"ottla/log/batch"
	"ottla/log/checkpoint"
	"ottla/log/segment"
	"ottla/protocol"
)

func TestAConvertedSegmentIsSplitAndFollowsTheEpochHistory(t *testing.T) {
	const message = "\x00\x00\x00\x0e\xa7\xec\x68\x03\x00\x00\xff\xff\xff\xff\xff\xff\xff\xff" // after the offset
	var content []byte
	for _, offset := range []byte{1, 3, 6, 7} {
		content = append(append(content, 0, 0, 0, 0, 0, 0, 0, offset), message...)
	}
	from := filepath.Join(t.TempDir(), "original")
	if err := os.WriteFile(from, content, 0o600); err != nil {
		t.Fatal(err)
	}
	c := &converter{
		dir: t.TempDir(), suffix: segment.LogSuffix, modified: time.Now(), limit: 2 * (batch.HeaderSize + 7),
		epoch: 2, epochs: []checkpoint.Epoch{{Epoch: 1, Start: 0}, {Epoch: 4, Start: 5}},
	}
	if err := c.convert(t.Context(), from); err != nil {
		t.Fatal(err)
	}
	for base, want := range map[protocol.Offset]string{0: "1@2 3@2 ", 4: "6@4 7@4 "} {
		got := ""
		err := walkSegment(t.Context(), filepath.Join(c.dir, segment.Name(base, c.suffix)), func(c *segment.Cursor) error {
			got += fmt.Sprintf("%d@%d ", c.Header.BaseOffset, c.Header.LeaderEpoch)
			return nil
		}, nil)
		if err != nil || got != want {
			t.Errorf("segment %d has %q, want %q; error %v", base, got, want, err)
		}
	}
}
