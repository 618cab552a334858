package peer

import (
	"encoding/hex"
	"errors"
	"testing"
)

func tieredPortion() PartitionResponse {
	p := aPortion
	p.ErrorCode, p.Size, p.Records = 109, 0, []byte{}
	p.Tier = Tier{Enabled: true, Announced: true, End: 80, Cleaned: 20}
	p.Restart = &Restart{Offset: 80, Epochs: []EpochStart{{2, 10}, {4, 50}}, Producers: []byte{1, 2, 3}}
	return p
}

func TestARestartKeepsItsBytes(t *testing.T) {
	r := tieredPortion().Restart
	want := "0000000000000050" + "00000018" + "00000002" + "000000000000000a" + "00000004" + "0000000000000032" +
		"00000003" + "010203"
	if got := r.append(nil); hex.EncodeToString(got) != want || len(got) != r.Size() {
		t.Errorf("%x, want %s; the restart counts %d bytes", got, want, r.Size())
	}
}

func TestMalformedTieringIsRejected(t *testing.T) {
	p := tieredPortion()
	body, partialEpoch := packPortions([]PartitionResponse{p}), packPortions([]PartitionResponse{p})
	epochsSize := len(body) - p.Restart.Size() + 8 + 3
	partialEpoch[epochsSize]--
	bad := [][]byte{append(partialEpoch[:epochsSize+1], partialEpoch[epochsSize+2:]...)}
	for size := len(AppendReplicated(nil, nil)) + 1; size < len(body); size++ {
		bad = append(bad, body[:size])
	}
	for _, b := range bad {
		s, _ := ScanReplicated(b, AgeReplicateVersion)
		if s.Next(&PartitionResponse{}) || !errors.Is(s.Err(), ErrMalformed) {
			t.Errorf("%x: %v", b, s.Err())
		}
	}
}
