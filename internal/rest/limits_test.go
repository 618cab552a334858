package rest

import (
	"fmt"
	"io"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/rest/kafka"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/audit"
)

func TestSlotsLeaveAQuarterToOtherUsers(t *testing.T) {
	s := slots{max: 8}
	var releases []func()
	takeAll := func(user protocol.Principal, address string, want int) {
		t.Helper()
		from := audit.Client{Principal: user, Address: netip.MustParseAddrPort(address)}
		for range want {
			release, err := s.take(from)
			if err != nil {
				t.Fatalf("%s gets fewer than %d slots: %v", user, want, err)
			}
			releases = append(releases, release)
		}
		if _, err := s.take(from); codeOf(err) != tooMany {
			t.Fatalf("%s after %d slots: %v", user, want, err)
		}
	}
	takeAll(protocol.Principal{Type: "User", Name: "ann"}, "192.0.2.1:1", 6)
	takeAll(protocol.Principal{Type: "User", Name: "bob"}, "192.0.2.1:1", 2)
	for _, release := range releases {
		release()
	}
	if len(s.byUser) != 0 {
		t.Errorf("users without slots are kept: %v", s.byUser)
	}
	takeAll(protocol.Anonymous, "192.0.2.1:1", 6)
	takeAll(protocol.Anonymous, "192.0.2.2:1", 2)
}

func TestLargeRequestsShareTheMemoryAndSmallOnesAlwaysPass(t *testing.T) {
	s := new(service)
	s.memory.Max, s.memory.PerRequest = 8*freeBytes, 5*freeBytes
	for range 2 { // the second round needs all that the first has taken
		requests := []*request{requestOf(s, "ann"), requestOf(s, "bob"), requestOf(s, "cy")}
		for i, step := range []struct {
			request, bytes int
			want           code
		}{
			{0, 2 * freeBytes, 0}, {0, 3 * freeBytes, 0}, {0, 2 * freeBytes, tooLarge},
			{1, 5 * freeBytes, 0},
			{2, freeBytes, 0}, {2, 1, tooMany},
		} {
			err := requests[step.request].charge(step.bytes)
			if (err == nil) != (step.want == 0) || (err != nil && codeOf(err) != step.want) {
				t.Errorf("step %d: got %v, want code %d", i, err, step.want)
			}
		}
		for _, r := range requests {
			r.finish()
		}
	}
}

func TestCountItemsCountsRecordsAndNotTheirContent(t *testing.T) {
	for text, want := range map[string]int{
		``:                               1,
		`{"a":1,"records":[{},null,{}]}`: 3,
		`{"records":[{"key":1,"value":[1,2,3]}]}`: 1,
		`{"topics":["a,[","b\",{","c\\","d"]}`:    4,
		`{"records":[{},"\`:                       2,
	} {
		if got := countItems([]byte(text), 2); got != want {
			t.Errorf("%s: got %d, want %d", text, got, want)
		}
	}
}

func TestReadersHoldMemoryForLargeRecords(t *testing.T) {
	s := new(service)
	s.memory.Max = 13 * bufferBytes
	large := &batch.Record{Value: make([]byte, bufferBytes)}
	for i, fits := range []bool{true, true, false} {
		_, err := requestOf(s, fmt.Sprint(i)).load(kafka.Partition{}, large)
		if (err == nil) != fits || (err != nil && !codeOf(err).isTransient()) {
			t.Errorf("reader %d: got %v, want it to fit: %v", i, err, fits)
		}
	}
	if err := requestOf(s, "producer").charge(3 * bufferBytes); err != nil {
		t.Errorf("the readers have left a producer no memory: %v", err)
	}
}

func requestOf(s *service, user string) *request {
	from := audit.Client{Principal: protocol.Principal{Type: "User", Name: user}}
	return &request{s: s, user: from, memory: s.memory.Hold(from, freeBytes)}
}

func TestAStreamPaysForLargeRecordsAndOnlySlowsDownForSmallOnes(t *testing.T) {
	const large, small = maxStreamedRecord - 10, 200 << 10
	for _, row := range []struct {
		memory int64
		size   int
		want   code
	}{
		{bodyCopies * maxStreamedRecord, large, 0}, {0, small, 0}, {0, large, tooMany},
		{1 << 30, 2 * maxStreamedRecord, tooLarge},
	} {
		synctest.Test(t, func(t *testing.T) {
			service := new(service)
			service.memory.Max = row.memory
			s := newRecordStream(service.memory.Hold(audit.Client{}, streamFreeBytes))
			defer s.memory.Release()
			record := `"` + strings.Repeat("x", row.size) + `"`
			go func() {
				body := io.NopCloser(strings.NewReader(strings.Repeat(record+"\r\n", 8)))
				s.err = s.read(t.Context(), body, func(time.Time) error { return nil })
				close(s.records)
			}()
			count := 0
			for texts := s.next(); len(texts) > 0; texts = s.next() {
				synctest.Wait() // the reader gets as far ahead as it can
				for _, text := range texts {
					if string(text) == record {
						count++
					}
				}
				s.release(texts)
			}
			if row.want == 0 && (s.err != nil || count != 8) || row.want != 0 && codeOf(s.err) != row.want {
				t.Errorf("%+v: %d records, then %v", row, count, s.err)
			}
		})
	}
}
