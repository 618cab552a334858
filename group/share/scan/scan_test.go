package scan

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/group/share/queue"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/config"
)

const roomy = 8 << 20

var codecs = []batch.Codec{batch.None, batch.Gzip, batch.Snappy, batch.LZ4, batch.Zstd}

func headersIn(text string) (headers []batch.RecordHeader) {
	for pair := range strings.FieldsSeq(text) {
		name, value, notNull := strings.Cut(pair, "=")
		headers = append(headers, batch.RecordHeader{Key: name})
		if notNull {
			headers[len(headers)-1].Value = append([]byte{}, value...)
		}
	}
	return headers
}

func scanner(t *testing.T, configs string) *Scanner {
	t.Helper()
	v := config.Values{Override: map[string]string{}}
	for _, h := range headersIn(configs) {
		v.Override[h.Key] = string(h.Value)
	}
	if err := config.ValidateGroup(v); err != nil {
		t.Fatal(err)
	}
	s, err := New(Settings(v))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

const featuresOn = "ottla.share.delay.enable=true ottla.share.ttl.enable=true ottla.share.priority.enable=true " +
	"ottla.share.order=key"

func TestGroupWithoutQueueSettingsIsNotScanned(t *testing.T) {
	s := Settings(config.Values{})
	if s.Scans() || s.LockDurationMs != 30000 || s.DeliveryLimit != 5 || s.MaxLocks != 2000 || !s.Renew || s.DeadLetters {
		t.Errorf("%+v", s)
	}
	s = scanner(t, "share.release.backoff.mode=exponential share.release.backoff.ms=90000").settings
	if s.Backoff != queue.BackoffExponential || s.BackoffMaxMs != 90000 {
		t.Errorf("the default maximum shortens the backoff: %+v", s)
	}
}

func TestHeadersBecomeEntries(t *testing.T) {
	const stamp = 1000
	malformed := queue.Entry{Flags: queue.Malformed}
	endless := queue.Entry{DeliverAtMs: queue.Never - 1, Flags: queue.HasDeliverAt}
	on, off := scanner(t, featuresOn), scanner(t, "ottla.share.delay.ms=1")
	for headers, want := range map[string]queue.Entry{
		"":                                      {},
		"ottla.delay.ms=5":                      {DeliverAtMs: 1005, Flags: queue.HasDeliverAt},
		"ottla.deliver.at=7 ottla.delay.ms=5":   {DeliverAtMs: 7, Flags: queue.HasDeliverAt},
		"ottla.deliver.at=x ottla.delay.ms=0":   {DeliverAtMs: 1000, Flags: queue.HasDeliverAt | queue.Malformed},
		"ottla.ttl.ms=20 ottla.priority=09":     {TTLMs: 20, Priority: 9, Flags: queue.HasTTL},
		"ottla.priority=1 ottla.priority=2":     {Priority: 2},
		"ottla.priority=1 ottla.priority":       {},
		"ottla.priority=10":                     malformed,
		"ottla.priority=":                       malformed,
		"ottla.delay.ms=-1":                     malformed,
		"ottla.delay.ms=1.5":                    malformed,
		"ottla.delay.ms=9223372036854775000":    endless,
		"ottla.ttl.ms=9223372036854775807":      {TTLMs: queue.Never - 1 - stamp, Flags: queue.HasTTL},
		"ottla.deliver.at=18446744073709551617": endless,
	} {
		b := batch.NewBuilder()
		b.Add(stamp, nil, nil, headersIn(headers)...)
		for s, want := range map[*Scanner]queue.Entry{on: want, off: {}} {
			got, err := allEntries(s, b.Build(nil), roomy)
			if err != nil || len(got) != 1 {
				t.Fatal(got, err)
			}
			if want.TimestampMs, want.Size = stamp, got[0].Size; got[0] != want {
				t.Errorf("%s: got %+v, want %+v", headers, got[0], want)
			}
		}
	}
}

func TestEntriesFollowKeysFilterAndAppendTime(t *testing.T) {
	s := scanner(t, featuresOn+" ottla.share.filter=region='eu'")
	for _, codec := range codecs {
		b := batch.NewBuilder()
		b.BaseOffset, b.Codec = 10, codec
		b.Add(1, []byte("k"), make([]byte, 2<<20), headersIn("region=eu ottla.delay.ms=5")...)
		b.Add(2, []byte{}, nil)
		b.Add(3, nil, nil, headersIn("region=us region=eu")...)
		raw := b.Build(nil)
		batch.StampLogAppendTime(raw, 500)
		got, err := allEntries(s, raw, roomy)
		want := []queue.Entry{
			{Offset: 10, TimestampMs: 500, Key: KeyHash([]byte("k")), DeliverAtMs: 505, Size: 2<<20 + 38,
				Flags: queue.HasKey | queue.HasDeliverAt},
			{Offset: 11, TimestampMs: 500, Key: KeyHash(nil), Size: 10, Flags: queue.HasKey | queue.Filtered},
			{Offset: 12, TimestampMs: 500, Size: 30},
		}
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%v: %+v, %v", codec, got, err)
		}
		batch.StampLogAppendTime(raw, 501+maxSkewMs)
		if got, err = s.EntriesIn(nil, raw, roomy, 10, 13, 3, Arrival{Ms: 500}); err != nil || !slices.Equal(got, want) {
			t.Errorf("%v, with timestamps from the future: %+v, %v", codec, got, err)
		}
		batch.StampLogAppendTime(raw, 500)
		if got, err = s.EntriesIn(nil, raw, roomy, 11, 13, 1, Arrival{}); err != nil || !slices.Equal(got, want[1:2]) {
			t.Errorf("%v, one entry from offset 11: %+v, %v", codec, got, err)
		}
		if got, err = allEntries(s, raw, 3<<19); codec != batch.None && (!errors.Is(err, kerr.MessageTooLarge) || got != nil) {
			t.Errorf("%v, beyond the limit: %+v, %v", codec, got, err)
		}
	}
}

func TestMarkersAndRecordsWithoutTimestamp(t *testing.T) {
	s, b := scanner(t, featuresOn), batch.NewBuilder()
	b.Add(protocol.NoTimestamp, nil, nil, headersIn("ottla.ttl.ms=0")...)
	if got, err := allEntries(s, b.Build(nil), roomy); err != nil || got[0].Flags != queue.Malformed {
		t.Errorf("a TTL without a timestamp: %+v, %v", got, err)
	}
	b.Reset()
	b.Control, b.Transactional = true, true
	b.AddMarker(1, batch.Marker{Type: batch.MarkerCommit})
	if got, err := allEntries(s, b.Build(nil), roomy); err != nil || len(got) > 0 {
		t.Errorf("a marker: %+v, %v", got, err)
	}
}

func TestThinKeepsTheChosenRecords(t *testing.T) {
	for _, codec := range codecs {
		b := batch.NewBuilder()
		b.BaseOffset, b.Codec, b.Transactional, b.ProducerID = 100, codec, true, 7
		for i := range 100 {
			b.Add(int64(2000-i), fmt.Append(nil, 100+i), make([]byte, 500), headersIn("h=v")...)
		}
		whole := b.Build(nil)
		for _, c := range []struct {
			ranges []queue.Acquired
			count  int
		}{
			{[]queue.Acquired{{First: 150, Last: 150}}, 1},
			{[]queue.Acquired{{First: 5, Last: 6}, {First: 90, Last: 120}, {First: 190, Last: 300}}, 31},
			{[]queue.Acquired{{First: 150, Last: 199}}, 100},
			{[]queue.Acquired{{First: 99, Last: 99}, {First: 200, Last: 200}}, 0},
		} {
			out, err := Thin([]byte("before"), whole, c.ranges, roomy)
			thin, kept := bytes.CutPrefix(out, []byte("before"))
			if err != nil || !kept || len(thin) > len(whole) || (c.count == 0) != (len(thin) == 0) {
				t.Fatalf("%v %v: %d of %d bytes, %v", codec, c.ranges, len(thin), len(whole), err)
			}
			if c.count > 0 {
				checkThinned(t, thin, c.ranges, c.count)
			}
		}
	}
}

func checkThinned(t *testing.T, thin []byte, ranges []queue.Acquired, count int) {
	t.Helper()
	var h batch.Header
	err := batch.ParseHeader(thin, &h)
	if err != nil || !batch.CheckCRC(thin) || h.Size() != len(thin) || int(h.Count) != count ||
		h.BaseOffset != 100 || h.LastOffset() != 199 || h.ProducerID != 7 || !h.Attributes.Transactional() {
		t.Fatalf("%v: %+v, %v", ranges, h, err)
	}
	err = batch.Visit(thin, roomy, func(r *batch.Record) bool {
		chosen := slices.ContainsFunc(ranges, func(a queue.Acquired) bool { return a.First <= r.Offset && r.Offset <= a.Last })
		if !chosen && count < 100 || string(r.Key) != fmt.Sprint(int64(r.Offset)) || r.Timestamp != 2100-int64(r.Offset) ||
			len(r.Value) != 500 || r.Headers.Len() != 1 {
			t.Errorf("%v: offset %d has key %s and time %d", ranges, r.Offset, r.Key, r.Timestamp)
		}
		return true
	})
	if err != nil {
		t.Error(err)
	}
}

func TestWrongTimestampsCountAsTheArrival(t *testing.T) {
	const arrivedMs, dayMs = 1_800_000_000_000, 24 * 60 * 60 * 1000
	for timestamp, want := range map[int64]int64{
		protocol.NoTimestamp: arrivedMs, 0: arrivedMs, arrivedMs / 1000: arrivedMs, arrivedMs - dayMs: arrivedMs,
		arrivedMs - 1: arrivedMs, arrivedMs + maxSkewMs: arrivedMs + maxSkewMs,
		arrivedMs * 1000: arrivedMs,
	} {
		if got := Timestamp(timestamp, arrivedMs); got != want {
			t.Errorf("timestamp %d counts as %d, want %d", timestamp, got, want)
		}
	}
}

func TestOnlyACopyThatIsNotDueYetKeepsItsTimestampsDueTime(t *testing.T) {
	const hour, now = 60 * 60 * 1000, 1_800_000_000_000
	for name, c := range map[string]struct{ behind, late, delay, due int64 }{
		"a right clock":        {5, 0, hour, hour},
		"a slow clock":         {2 * hour, 2 * hour, 3 * hour, 3 * hour},
		"a fast clock":         {-hour / 2, 0, hour, hour},
		"a clock of 1970":      {now, now, hour, hour},
		"a copy from days ago": {48 * hour, 48 * hour, 49 * hour, hour},
		"a late estimate":      {48 * hour, 23 * hour, 49 * hour, 49 * hour},
	} {
		b := batch.NewBuilder()
		b.Add(now-c.behind, nil, nil, headersIn(fmt.Sprint("ottla.delay.ms=", c.delay))...)
		got, err := scanner(t, featuresOn).EntriesIn(nil, b.Build(nil), roomy, 0, 1, 1, Arrival{now, c.late})
		if err != nil || got[0].DeliverAtMs != now+c.due {
			t.Errorf("%s: %+v, %v, want it due after %d ms", name, got, err, c.due)
		}
	}
}

func allEntries(s *Scanner, b []byte, maxDecompressed int) ([]queue.Entry, error) {
	return s.EntriesIn(nil, b, maxDecompressed, 0, math.MaxInt64, math.MaxInt, Arrival{})
}
