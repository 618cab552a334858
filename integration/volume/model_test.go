package volume

import (
	"bytes"
	"math/rand/v2"
	"testing"
	"time"
)

func TestTheScarcerLimitDelaysRequestsAfterTheBurst(t *testing.T) {
	for _, c := range []struct{ requests, bytes, wantMs int }{
		{1, 4096, 2}, {50, 4096, 2}, {1000, 4096, 952}, {1000, 200_000, 1952},
	} {
		s := schedule{Limits: Limits{2, 1000, 100}}
		var took time.Duration
		for range c.requests {
			took = s.admit(time.Hour, c.bytes) - time.Hour
		}
		if took != time.Duration(c.wantMs)*time.Millisecond {
			t.Errorf("%+v: the last request takes %v", c, took)
		}
	}
}

func TestInvalidLimitsAreRejected(t *testing.T) {
	for _, text := range []string{"", "1 3000", "1 0 125", "-1 3000 125", "1 3000 NaN", "1 3000 125 4"} {
		if l, err := ParseLimits(text); err == nil {
			t.Errorf("%q is parsed as %v", text, l)
		}
	}
}

func TestAnImageBehavesLikeASlice(t *testing.T) {
	source := rand.NewChaCha8([32]byte{})
	rnd := rand.New(source)
	m, want := image{chunks: map[int64][]byte{}}, make([]byte, 5*chunkBytes)
	got := bytes.Clone(want)
	for step := range 200 {
		at := rnd.IntN(len(want))
		part := want[at:][:rnd.IntN(len(want)-at)]
		if step%2 == 0 {
			_, _ = source.Read(part) // never fails
			m.write(part, int64(at))
		} else {
			clear(part)
			m.discard(int64(at), int64(len(part)))
		}
		m.read(got[:at], 0)
		m.read(got[at:], int64(at))
		if !bytes.Equal(got, want) {
			t.Fatalf("the image differs after step %d", step)
		}
	}
}
