package peer

import (
	"encoding/hex"
	"errors"
	"reflect"
	"testing"
)

func tieredPortion() Portion {
	p := aPortion
	p.ErrorCode, p.Size, p.Records = 109, 0, []byte{}
	p.Tier = Tier{Enabled: true, Announced: true, End: 80, Cleaned: 20}
	p.Restart = &Restart{Offset: 80, Epochs: []EpochStart{{2, 10}, {4, 50}}, Producers: []byte{1, 2, 3}}
	return p
}

func TestTieringOfAPortionKeepsItsBytes(t *testing.T) {
	const fixed = 62
	p := tieredPortion()
	want := "07" + "0000000000000050" + "0000000000000014" + "0000000000000050" +
		"00000018" + "00000002" + "000000000000000a" + "00000004" + "0000000000000032" +
		"00000003" + "010203" + "00000000"
	body := p.Append(nil, 2)
	if got := hex.EncodeToString(body[fixed:]); got != want || len(body) != fixed+1+16+p.Restart.Size()+4 {
		t.Errorf("%s, want %s; the restart counts %d bytes", got, want, p.Restart.Size())
	}
	if got := hex.EncodeToString(aPortion.Append(nil, 2)[fixed:]); got != "00"+"00000002" {
		t.Errorf("not tiered: %s", got)
	}
}

func TestTieringTravelsFromVersion2On(t *testing.T) {
	for version := range int16(TieredReplicateVersion + 1) {
		want, got := tieredPortion(), tieredPortion()
		s, err := ScanReplicated(want.Append(AppendReplicated(nil, nil), version), version)
		if version < 2 {
			want.Tier, want.Restart = Tier{}, nil
		}
		if version < 1 {
			want.Remaining = -1
		}
		if err != nil || !s.Next(&got) || s.Err() != nil || !got.Answers() || !reflect.DeepEqual(got, want) {
			t.Errorf("version %d: %+v, %v, %v", version, got, err, s.Err())
		}
	}
}

func TestMalformedTieringIsRejected(t *testing.T) {
	const flags, epochsSize = 4 + 62, 4 + 62 + 1 + 16 + 8 + 3
	p := tieredPortion()
	body := func() []byte { return p.Append(AppendReplicated(nil, nil), 2) }
	unknownFlag, partialEpoch := body(), body()
	unknownFlag[flags] |= isTiered << 1
	partialEpoch[epochsSize]--
	bad := [][]byte{unknownFlag, append(partialEpoch[:epochsSize+1], partialEpoch[epochsSize+2:]...)}
	for size := flags; size < len(body()); size++ {
		bad = append(bad, body()[:size])
	}
	for _, b := range bad {
		s, _ := ScanReplicated(b, 2)
		if s.Next(&Portion{}) || !errors.Is(s.Err(), ErrMalformed) {
			t.Errorf("%x: %v", b, s.Err())
		}
	}
}
