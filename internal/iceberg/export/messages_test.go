package export

import (
	"math/rand/v2"
	"reflect"
	"testing"

	"ottla/internal/meta/iceberg/state"
	"ottla/internal/registry/typed"
	"ottla/protocol"
)

func TestTheLargestSchemaWithManyPartitionsFitsTheRelay(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	escaped := func(size int) string {
		text := make([]byte, size)
		for i := range text {
			text[i] = byte(rng.IntN(' '))
		}
		return string(text)
	}
	position := func() state.Position { return state.Position{Offset: protocol.Offset(rng.Int64N(1e12)), Epoch: 100} }
	r := Request{Schema: typed.Type{Kind: typed.Struct}}
	for range 2000 {
		r.Schema.Fields = append(r.Schema.Fields,
			typed.Field{Type: typed.Type{Kind: typed.Long}, Doc: escaped(200), Identities: []string{escaped(130)}})
	}
	for i := range int32(10_000) {
		epochs := []state.Position{position(), position(), position(), position()}
		r.Partitions = append(r.Partitions, Partition{i, position(), epochs})
	}
	body, err := r.Encode()
	if err != nil || len(body) > 2<<20 {
		t.Fatalf("the request has %d bytes, %v", len(body), err)
	}
	if got, err := DecodeRequest(body); err != nil || !reflect.DeepEqual(got, r) {
		t.Errorf("the request has changed on its way, %v", err)
	}
}
