package batch

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"ottla/protocol/queueheader"
)

func TestADelayWithTwoPossibleEndsIsRefused(t *testing.T) {
	const hour, now = 60 * 60 * 1000, 1_800_000_000_000
	delay := func(ms any) RecordHeader { return RecordHeader{queueheader.Delay, fmt.Append(nil, ms)} }
	for name, c := range map[string]struct {
		behind          int64
		headers         []RecordHeader
		stamps, refused bool
	}{
		"days behind":      {behind: 48 * hour, headers: []RecordHeader{delay(49 * hour)}, refused: true},
		"hours behind":     {behind: 23 * hour, headers: []RecordHeader{delay(49 * hour)}},
		"a shorter delay":  {behind: 48 * hour, headers: []RecordHeader{delay(47 * hour)}},
		"no delay":         {behind: 48 * hour},
		"an invalid delay": {behind: 48 * hour, headers: []RecordHeader{delay("soon")}},
		"a fixed time":     {behind: 48 * hour, headers: []RecordHeader{delay(49 * hour), {queueheader.DeliverAt, []byte("1")}}},
		"an invalid fixed time": {
			behind: 48 * hour, headers: []RecordHeader{delay(49 * hour), {queueheader.DeliverAt, []byte("+1")}},
			refused: true,
		},
		"the largest fixed time": {
			behind:  48 * hour,
			headers: []RecordHeader{delay(49 * hour), {queueheader.DeliverAt, []byte("9223372036854775807")}},
		},
		"an endless delay": {behind: 48 * hour, headers: []RecordHeader{delay("99999999999999999999")}, refused: true},
		"LogAppendTime":    {behind: 48 * hour, headers: []RecordHeader{delay(49 * hour)}, stamps: true},
	} {
		for codec := None; codec <= Zstd; codec++ {
			for _, size := range []int{5, 2 * windowSize, maxChecked} {
				if size == maxChecked && codec != Zstd {
					continue // it is slow, and alike for all codecs
				}
				b := NewBuilder()
				b.Codec = codec
				b.Add(now-c.behind, nil, bytes.Repeat([]byte("v"), size), c.headers...)
				b.Add(now-c.behind, nil, []byte("no job at all"))
				o := anyOptions
				o.Now, o.Timestamps.LogAppendTime, o.MaxDecompressed = now, c.stamps, MaxDecompressed
				err := accept(b.Build(nil), new(Header), o)
				listed, ok := errors.AsType[*RecordErrors](err)
				namesCause := ok && len(listed.Records) == 1 && strings.Contains(err.Error(), "producer's clock")
				if namesCause != c.refused || (err != nil) != c.refused {
					t.Errorf("%s, %s, %d bytes: %v", name, codec, size, err)
				}
			}
		}
	}
}
