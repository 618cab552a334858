package rest

import (
	"testing"

	"ottla/internal/rest/kafka"
	"ottla/log/batch"
	"ottla/protocol"
)

func TestSlotsLeaveAQuarterToOtherUsers(t *testing.T) {
	s := slots{max: 8}
	var releases []func()
	takeAll := func(user protocol.Principal, want int) {
		t.Helper()
		for range want {
			release, err := s.take(user)
			if err != nil {
				t.Fatalf("%s gets fewer than %d slots: %v", user, want, err)
			}
			releases = append(releases, release)
		}
		if _, err := s.take(user); codeOf(err) != tooMany {
			t.Fatalf("%s after %d slots: %v", user, want, err)
		}
	}
	takeAll(protocol.Principal{Type: "User", Name: "ann"}, 6)
	takeAll(protocol.Principal{Type: "User", Name: "bob"}, 2)
	for _, release := range releases {
		release()
	}
	if len(s.byUser) != 0 {
		t.Errorf("users without slots are kept: %v", s.byUser)
	}
	takeAll(protocol.Anonymous, 8) // an open node has no other user
}

func TestLargeRequestsShareTheMemoryAndSmallOnesAlwaysPass(t *testing.T) {
	s := new(service)
	s.memory.Max = 10 * freeBytes
	for range 2 { // the second round needs all that the first has taken
		requests := []*request{{s: s}, {s: s}, {s: s}}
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
		if got := countItems([]byte(text)); got != want {
			t.Errorf("%s: got %d, want %d", text, got, want)
		}
	}
}

func TestReadersHoldMemoryForLargeRecords(t *testing.T) {
	s := new(service)
	s.memory.Max = 13 * bufferBytes
	large := &batch.Record{Value: make([]byte, bufferBytes)}
	for i, fits := range []bool{true, true, false} {
		_, err := (&request{s: s}).load(kafka.Partition{}, large)
		if (err == nil) != fits || (err != nil && !codeOf(err).isTransient()) {
			t.Errorf("reader %d: got %v, want it to fit: %v", i, err, fits)
		}
	}
	if err := (&request{s: s}).charge(3 * bufferBytes); err != nil {
		t.Errorf("the readers have left a producer no memory: %v", err)
	}
}
