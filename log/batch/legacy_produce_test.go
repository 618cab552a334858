package batch

import (
	"errors"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestFromMessagesMakesOneBatchWhateverTheOffsets(t *testing.T) {
	plain0, plain1 := oldMessage(7, 0, 0, 0, nil, []byte{}), oldMessage(7, 1, 0, 3, []byte("k"), nil)
	type example struct {
		data []byte
		want string
	}
	examples := []example{
		{slices.Concat(plain0, plain0), "0@-1:null= 1@-1:null= |"},
		{slices.Concat(plain1, oldMessage(-1, 1, 0, 2, nil, nil)), "0@3:k=null 1@2:null=null |"},
	}
	for codec := Gzip; codec <= LZ4; codec++ {
		examples = append(examples, example{oldWrapper(0, 0, Attributes(codec), 0, 0), "0@-1:k=v 1@-1:k=v |"},
			example{oldWrapper(0, 1, Attributes(codec), 5, 1), "0@15:k=v 1@11:k=v |"})
	}
	for _, e := range examples {
		out, err := FromMessages(e.data)
		if got := listRecords(t, out); err != nil || got != e.want {
			t.Fatalf("got %q and %v, want %q", got, err, e.want)
		}
		var h Header
		if err := ParseHeader(out, &h); err != nil || h.Attributes.Codec() != Codec(e.data[magicAt+1]) {
			t.Errorf("%s: header %+v, %v", e.want, h, err)
		}
		if err := Validate(out, &h, ValidateOptions{Timestamps: anyTime, MaxDecompressed: smallWhole}); err != nil {
			t.Errorf("%s: %v", e.want, err)
		}
	}
}

func TestFromMessagesRefusesAllForOneFault(t *testing.T) {
	good, wrapper := oldMessage(1, 1, 0, 3, nil, nil), oldWrapper(0, 1, Attributes(Gzip), 0)
	wrapping := func(inner []byte) []byte {
		return oldMessage(5, 1, Attributes(Gzip), 0, nil, deflate(nil, inner, Gzip, DefaultLevel))
	}
	flipped := slices.Clone(good)
	flipped[messageCRCAt]++
	for name, c := range map[string]struct {
		data []byte
		want error
	}{
		"CRC":           {slices.Concat(good, flipped), kerr.CorruptMessage},
		"partial":       {slices.Concat(good, good[:20]), kerr.CorruptMessage},
		"two formats":   {slices.Concat(good, oldMessage(0, 0, 0, 0, nil, nil)), kerr.InvalidRecord},
		"wrapper first": {slices.Concat(wrapper, good), kerr.InvalidRecord},
		"wrapper last":  {slices.Concat(good, wrapper), kerr.InvalidRecord},
		"nested":        {wrapping(wrapper), kerr.InvalidRecord},
		"empty wrapper": {wrapping(nil), kerr.InvalidRecord},
		"zstd":          {oldWrapper(0, 1, Attributes(Zstd), 0), kerr.InvalidRecord},
		"bomb":          {wrapping(make([]byte, maxProducedMessages+1)), kerr.MessageTooLarge},
		"huge":          {oldMessage(0, 1, 0, 0, nil, make([]byte, maxProducedMessages)), kerr.MessageTooLarge},
	} {
		if out, err := FromMessages(c.data); !errors.Is(err, c.want) || out != nil {
			t.Errorf("%s: got %d bytes and %v, want %v", name, len(out), err, c.want)
		}
	}
}

func FuzzFromMessages(f *testing.F) {
	for codec := None; codec <= LZ4; codec++ {
		for magic := range byte(2) {
			f.Add(magic, byte(codec), oldWrapper(5, magic, Attributes(max(codec, Gzip)), 4, 5)[minMessageSize+8*magic:])
		}
	}
	f.Fuzz(func(t *testing.T, magic, attributes byte, value []byte) {
		if out, err := FromMessages(oldMessage(5, magic%2, Attributes(attributes), 1, nil, value)); err == nil {
			listRecords(t, out)
		}
	})
}
