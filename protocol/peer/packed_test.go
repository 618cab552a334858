package peer

import (
	"errors"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"ottla/protocol"
)

func TestPackedPortionsSurviveTheRoundTrip(t *testing.T) {
	plain := aPortion
	plain.Records = []byte{8, 9}
	extreme := plain
	extreme.ID[3], extreme.HighWatermark, extreme.LogStart = 99, math.MaxInt64, math.MinInt64
	portions := []PartitionResponse{plain, plain, tieredPortion(), extreme, plain}
	w, body := ReplicateWriter{Version: MinReplicateVersion}, AppendReplicated(nil, nil)
	empty := len(body)
	whole := map[int]bool{empty: true}
	for _, p := range portions {
		body = append(w.Response(body, &p), p.Records...)
		whole[len(body)] = true
	}
	for size := empty; size <= len(body); size++ {
		s, err := ScanReplicated(body[:size], w.Version)
		var got PartitionResponse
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
	wants := []PartitionRequest{
		{protocol.TopicIDPartition{ID: protocol.TopicID{1}, Partition: 7}, 3, 1 << 40, 2, 500, FetchOnly},
		{protocol.TopicIDPartition{ID: protocol.TopicID{1}, Partition: 2}, 3, 0, -1, 0, AcknowledgeOnly},
		{protocol.TopicIDPartition{ID: protocol.TopicID{2}, Partition: 2}, 4, 9, 4, 1, 0},
	}
	w, body := ReplicateWriter{Version: MinReplicateVersion}, (&Replicate{Session: 5}).Append(nil)
	for _, want := range wants {
		body = w.Request(body, &want)
	}
	call, s, err := ScanReplicate(body)
	var got []PartitionRequest
	for want := (PartitionRequest{}); s.Next(&want); {
		got = append(got, want)
	}
	if err != nil || call.Session != 5 || !reflect.DeepEqual(got, wants) {
		t.Fatalf("%+v, %+v, %v", call, got, err)
	}
	for _, bad := range [][]byte{body[:3], body[:len(body)-1], append(body, 0x80, 0x40)} {
		if _, _, err := ScanReplicate(bad); !errors.Is(err, ErrMalformed) {
			t.Errorf("%x: %v", bad, err)
		}
	}
}

// scramble changes about half of the numbers and flags in v. It finds fields that are added later, too.
func scramble(dice *rand.Rand, v reflect.Value) {
	switch {
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			scramble(dice, v.Field(i))
		}
	case dice.IntN(2) == 0:
	case v.Kind() == reflect.Array:
		v.Index(dice.IntN(v.Len())).SetUint(dice.Uint64N(256))
	case v.Kind() == reflect.Bool:
		v.SetBool(!v.Bool())
	case v.CanInt():
		v.SetInt(int64(dice.Uint64()) >> (dice.IntN(8) * 9))
	}
}

func packWants(wants []PartitionRequest) []byte {
	w, body := ReplicateWriter{Version: MinReplicateVersion}, new(Replicate).Append(nil)
	for i := range wants {
		body = w.Request(body, &wants[i])
	}
	return body
}

func unpackWants(body []byte) (wants []PartitionRequest) {
	_, s, err := ScanReplicate(body)
	for w := new(PartitionRequest); err == nil && s.Next(w); {
		wants = append(wants, *w)
	}
	return wants
}

func packPortions(portions []PartitionResponse) []byte {
	w, body := ReplicateWriter{Version: AgeReplicateVersion}, AppendReplicated(nil, nil)
	for _, p := range portions {
		body = append(w.Response(body, &p), p.Records...)
	}
	return body
}

func unpackPortions(body []byte) (portions []PartitionResponse) {
	s, err := ScanReplicated(body, AgeReplicateVersion)
	for p := new(PartitionResponse); err == nil && s.Next(p); {
		portions = append(portions, *p)
	}
	return portions
}

// Whatever can be read from body, followed by random values, survives the round trip.
func FuzzPackedReplication(f *testing.F) {
	f.Add(packWants([]PartitionRequest{aWant}), uint64(1))
	f.Add(packPortions([]PartitionResponse{tieredPortion()}), uint64(2))
	f.Fuzz(func(t *testing.T, body []byte, seed uint64) {
		dice, wants, portions := rand.New(rand.NewPCG(seed, 0)), unpackWants(body), unpackPortions(body)
		var w PartitionRequest
		var p PartitionResponse
		for range 100 {
			scramble(dice, reflect.ValueOf(&w).Elem())
			scramble(dice, reflect.ValueOf(&p).Elem())
			p.Size = dice.IntN(4)
			p.Records, p.Restart = []byte("abc")[:p.Size], []*Restart{nil, tieredPortion().Restart}[dice.IntN(2)]
			if p.Age.OldestMs = p.Age.NewestMs + dice.Int64N(1<<40); !p.Age.Known {
				p.Age = protocol.Age{}
			}
			wants, portions = append(wants, w), append(portions, p)
		}
		if got := unpackWants(packWants(wants)); !slices.Equal(got, wants) {
			t.Errorf("got %+v, want %+v", got, wants)
		}
		if got := unpackPortions(packPortions(portions)); !reflect.DeepEqual(got, portions) {
			t.Errorf("got %+v, want %+v", got, portions)
		}
	})
}
