//go:build !portable

package vfs

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestTheRoundTripIsThatOfAWrite(t *testing.T) {
	name := filepath.Join(t.TempDir(), "probe")
	took := OS{}.RoundTrip(name, time.Nanosecond)
	f, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	wantBytes := int64(0)
	if setDirect(f.Fd()) {
		wantBytes = DirectBlock
	}
	if info, err := f.Stat(); err != nil || info.Size() != wantBytes || (took > 0) != (wantBytes > 0) {
		t.Errorf("a round trip of %v has left %v, %v; want %d bytes", took, info, err, wantBytes)
	}
	if took := (OS{}).RoundTrip(filepath.Join(name, "below a file"), time.Nanosecond); took != 0 {
		t.Errorf("a probe that cannot be written took %v", took)
	}
}
