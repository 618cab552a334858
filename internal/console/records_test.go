package console

import (
	"errors"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"ottla/internal/admin"
	"ottla/log/batch"
)

func TestACorruptBatchIsReportedAndNotShown(t *testing.T) {
	b := batch.NewBuilder()
	b.Add(1, nil, []byte("pay 100"))
	corrupt := []byte(strings.Replace(string(b.Build(nil)), "100", "900", 1))
	reached, err := admin.Fetched{Batches: corrupt, First: true}.Walk(0, 1, func(r *batch.Record) bool {
		t.Errorf("shown: %s", r.Value)
		return true
	})
	if reached != 0 || err == nil || !strings.Contains(err.Error(), "corrupt") {
		t.Errorf("reached offset %d with error %v", reached, err)
	}
}

// nextStep returns the list after a step with a query, in which partition 1 has failed with err.
func nextStep(t *testing.T, query string, live bool, err error) (*recordList, url.Values) {
	t.Helper()
	r := guardedConsole(Options{}).newRequest(nil, httptest.NewRequest("GET", recordsPath+"?"+query, nil))
	s := &recordScan{}
	for index, failure := range []error{nil, err} {
		p := &partitionLayout{End: 100, OffsetsErr: failure}
		p.Partition = int32(index)
		s.add(p, 10, 100)
	}
	list := &recordList{Topic: &topicLayout{}, Partial: r.arg("cursor") != ""}
	r.planNextStep(list, s, live)
	next, parseErr := url.Parse(list.Next)
	if parseErr != nil {
		t.Fatal(parseErr)
	}
	return list, next.Query()
}

func TestASearchRemembersThePartitionsThatItCouldNotRead(t *testing.T) {
	_, next := nextStep(t, "q=x", false, errors.New("down"))
	for range 2 {
		var list *recordList
		if list, next = nextStep(t, next.Encode(), false, nil); !strings.Contains(strings.Join(list.Notes, ""), "partition 1") {
			t.Errorf("notes: %q", list.Notes)
		}
	}
}

func TestATailKeepsItsPositionWhileALeaderIsDown(t *testing.T) {
	if _, next := nextStep(t, "from=live&cursor=0_10.1_7", true, errors.New("down")); next.Get("cursor") != "0_100.1_7" {
		t.Errorf("next step: %v", next)
	}
}

func TestATailThatBeginsWithoutALeaderDoesNotTakeThePartitionForANewOne(t *testing.T) {
	_, next := nextStep(t, "from=live", true, errors.New("down"))
	if next.Get("cursor") != "0_100.1_9223372036854775807" {
		t.Errorf("next step: %v", next)
	}
}
