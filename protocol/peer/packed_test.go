package peer

import (
	"errors"
	"math"
	"reflect"
	"testing"

	"ottla/protocol"
)

func TestPackedPortionsSurviveTheRoundTrip(t *testing.T) {
	plain := aPortion
	plain.Records = []byte{8, 9}
	extreme := plain
	extreme.ID[3], extreme.HighWatermark, extreme.LogStart = 99, math.MaxInt64, math.MinInt64
	portions := []Portion{plain, plain, tieredPortion(), extreme, plain}
	w, body := ReplicateWriter{Version: PackedReplicateVersion}, AppendReplicated(nil, nil)
	empty := len(body)
	whole := map[int]bool{empty: true}
	for _, p := range portions {
		body = append(w.Portion(body, &p), p.Records...)
		whole[len(body)] = true
	}
	for size := empty; size <= len(body); size++ {
		s, err := ScanReplicated(body[:size], w.Version)
		var got Portion
		for i := 0; s.Next(&got); i++ {
			if !reflect.DeepEqual(got, portions[i]) {
				t.Fatalf("portion %d is %+v, want %+v", i, got, portions[i])
			}
		}
		if err != nil || whole[size] == errors.Is(s.Err(), ErrMalformed) {
			t.Fatalf("%d of %d bytes: %v, %v", size, len(body), err, s.Err())
		}
	}
}

func TestPackedWantsSurviveTheRoundTrip(t *testing.T) {
	wants := []Want{
		{protocol.TopicIDPartition{ID: protocol.TopicID{1}, Partition: 7}, 3, 1 << 40, 2, 500},
		{protocol.TopicIDPartition{ID: protocol.TopicID{1}, Partition: 2}, 3, 0, -1, 0},
		{protocol.TopicIDPartition{ID: protocol.TopicID{2}, Partition: 2}, 4, 9, 4, 1},
	}
	w, body := ReplicateWriter{Version: PackedReplicateVersion}, (&Replicate{Session: 5}).Append(nil)
	for _, want := range wants {
		body = w.Want(body, &want)
	}
	call, s, err := ScanReplicateVersion(body, w.Version)
	var got []Want
	for want := (Want{}); s.Next(&want); {
		got = append(got, want)
	}
	if err != nil || call.Session != 5 || !reflect.DeepEqual(got, wants) {
		t.Fatalf("%+v, %+v, %v", call, got, err)
	}
	for _, bad := range [][]byte{body[:3], body[:len(body)-1], append(body, 0x80, 0x40)} {
		if _, _, err := ScanReplicateVersion(bad, w.Version); !errors.Is(err, ErrMalformed) {
			t.Errorf("%x: %v", bad, err)
		}
	}
}
