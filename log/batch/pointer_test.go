package batch

import (
	"bytes"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

func batchAndPointer() (original, pointer []byte) {
	b := NewBuilder()
	b.Codec = Snappy
	b.Add(1000, []byte("key"), []byte("value"))
	original = b.Build(nil)
	var h Header
	h.decode(original)
	return original, AppendPointer(nil, h, SharedObject{1, 2, 3}, 1000, 100)
}

func TestAResolvedBatchEqualsTheOneThatALeaderWouldStore(t *testing.T) {
	for _, stamped := range []bool{false, true} {
		got, pointer := batchAndPointer()
		want := bytes.Clone(got)
		for _, b := range [][]byte{want, pointer} {
			if Place(b, 7, 3); stamped {
				StampLogAppendTime(b, 2000)
			}
		}
		if err := Resolve(got, pointer); err != nil || !bytes.Equal(got, want) {
			t.Errorf("got %x, %v; want %x", got, err, want)
		}
	}
}

func TestNoCorruptByteOfAnObjectOrPointerIsServed(t *testing.T) {
	want, pointer := batchAndPointer()
	for i := range want {
		got := bytes.Clone(want)
		if got[i]++; Resolve(got, pointer) == nil && !bytes.Equal(got, want) {
			t.Errorf("byte %d of the object is not checked", i)
		}
	}
	for i := crcAt; i < len(pointer); i++ {
		bad := bytes.Clone(pointer)
		if bad[i]++; Resolve(bytes.Clone(want), bad) == nil {
			t.Errorf("byte %d of the pointer is not checked", i)
		}
	}
}

func TestAClientCannotSendAPointer(t *testing.T) {
	_, pointer := batchAndPointer()
	var h Header
	h.decode(pointer)
	o := ValidateOptions{TrustHeader: true, Timestamps: TimestampRule{LogAppendTime: true}}
	if err := Validate(pointer, &h, o); !errors.Is(err, kerr.InvalidRecord) {
		t.Errorf("got %v, want INVALID_RECORD", err)
	}
}
