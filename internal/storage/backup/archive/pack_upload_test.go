package archive

import (
	"hash/crc32"
	"testing"
)

func TestAPackKnowsTheChecksumOfItsParts(t *testing.T) {
	var body packBody
	for _, part := range []string{"index", "", "first", "second"} {
		body.add([]byte(part), crc32.Checksum([]byte(part), castagnoli))
	}
	want := crc32.Checksum([]byte("indexfirstsecond"), castagnoli)
	if body.crc != want {
		t.Errorf("got %x, want %x", body.crc, want)
	}
}
