package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAuditFindsMissingAndDuplicateRecords(t *testing.T) {
	acks := []ack{{position: position{0, 0}, id: 1}, {position: position{1, 0}, id: 2}, {position: position{1, 1}, id: 3}}
	for name, c := range map[string]struct {
		stored contents
		want   string
	}{
		"complete":    {contents{{0, 0}: 1, {1, 0}: 2, {1, 1}: 3}, "<nil>"},
		"unacked":     {contents{{0, 0}: 1, {0, 1}: 4, {1, 0}: 2, {1, 1}: 3}, "<nil>"},
		"empty":       {contents{}, "3 of 3 acknowledged records are missing"},
		"truncated":   {contents{{0, 0}: 1, {1, 0}: 2}, "missing, the first at offset 1 of partition 1"},
		"overwritten": {contents{{0, 0}: 9, {1, 0}: 2, {1, 1}: 3}, "1 of 3 acknowledged records are missing"},
		"reordered":   {contents{{0, 0}: 1, {1, 0}: 3, {1, 1}: 2}, "2 of 3 acknowledged records are missing"},
		"duplicate":   {contents{{0, 0}: 1, {0, 1}: 1, {1, 0}: 2, {1, 1}: 3}, "1 of 4 stored records are duplicates"},
	} {
		if got := fmt.Sprint(audit(acks, c.stored)); !strings.Contains(got, c.want) {
			t.Errorf("%s: audit = %s, want %s", name, got, c.want)
		}
	}
}

// The consumer's decoder verifies the checksum, so this also shows that stampBatch renews it.
func TestStampedBatchTracksItsLastRecordOnly(t *testing.T) {
	batch := repeatedBatch(untrackedValue(100), 163)
	stampBatch(batch, 41)
	stampBatch(batch, 42)
	fetched, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Partition: 5},
		&kmsg.FetchResponseTopicPartition{Partition: 5, RecordBatches: batch}, kgo.DefaultDecompressor(), nil)
	if fetched.Err != nil || len(fetched.Records) != 163 {
		t.Fatalf("decoded %d records, error %v", len(fetched.Records), fetched.Err)
	}
	stored := contents{}
	for _, r := range fetched.Records {
		stored.add(r)
	}
	if len(stored) != 1 || stored[position{5, 162}] != 42 {
		t.Errorf("tracked records: %v, want id 42 at offset 162 of partition 5", stored)
	}
}
