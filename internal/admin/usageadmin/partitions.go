package usageadmin

// This file measures the writes to partitions with two readings of their end offsets and sizes.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/base/phrase"
	"ottla/internal/base/retry"
	"ottla/internal/meta/report"
	"ottla/protocol"
)

const (
	betweenReadings = 2 * time.Second
	// A partition is hot if it gets at least hotRate records a second, and hotFactor times the mean of its topic's
	// other partitions.
	hotRate, hotFactor = 10, 3
)

// Partition is the writes to one partition.
type Partition struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Leader    int32   `json:"leader"`
	Records   float64 `json:"records_per_second"` // counts offsets, so transaction markers too
	Share     float64 `json:"share"`              // of its topic's Records, from 0 to 1
	// Size is the bytes on the leader's disk, and Growth its rate. Each is nil if unknown, and Growth also if the
	// size has fallen.
	Size   *float64 `json:"size_bytes"`
	Growth *float64 `json:"growth_bytes_per_second"`

	end int64
}

// Partitions is the result of ReadPartitions.
type Partitions struct {
	Rows  []Partition // the busiest first
	Notes []string    // a sentence for each of the first topics that have a hot partition
	Gaps  []string
}

// reading is the partitions whose leaders have answered.
type reading struct {
	at     time.Time
	topics kadm.TopicDetails
	rows   map[protocol.TopicPartition]Partition
	// sizeErr is why rows lack sizes, such as a user without Describe on the cluster.
	sizeErr error
}

// ReadPartitions measures some topics, or all that the user may describe. It takes 2 seconds.
func ReadPartitions(ctx context.Context, cl *kgo.Client, topics ...string) (Partitions, error) {
	adm := kadm.NewClient(cl)
	before, err := readEnds(ctx, adm, topics)
	if err != nil {
		return Partitions{}, err
	}
	retry.Sleep(ctx, betweenReadings) // if ctx ends, the next reading fails
	after, err := readEnds(ctx, adm, topics)
	if err != nil {
		return Partitions{}, err
	}
	p := compare(before, after)
	if err := admin.Cannot("describe the log directories", after.sizeErr, ""); err != nil && len(p.Gaps) == 0 {
		p.Notes = append(p.Notes, fmt.Sprintf("Sizes are missing: %v.", err))
	}
	return p, nil
}

func readEnds(ctx context.Context, adm *kadm.Client, topics []string) (reading, error) {
	details, err := adm.ListTopics(ctx, topics...)
	if err := cmp.Or(err, details.Error()); err != nil {
		return reading{}, admin.ToDescribe.Topic(topics...).Cannot("describe topic", err, "")
	}
	r := reading{at: time.Now(), topics: details, rows: map[protocol.TopicPartition]Partition{}}
	limited, cancel := context.WithTimeout(ctx, admin.ReportTimeout)
	defer cancel()
	var dirs kadm.DescribedAllLogDirs
	var sizing sync.WaitGroup
	sizing.Go(func() { dirs, r.sizeErr = adm.DescribeAllLogDirs(limited, details.TopicsSet()) })
	ends, err := adm.ListEndOffsets(limited, topics...)
	sizing.Wait()
	// A leader that does not answer leaves out its partitions, which compare reports.
	if _, partial := errors.AsType[*kadm.ShardErrors](err); err != nil && !partial {
		return r, admin.Cannot("list the end offsets", err, "")
	}
	details.EachPartition(func(p kadm.PartitionDetail) {
		if end, ok := ends.Lookup(p.Topic, p.Partition); ok && end.Err == nil {
			row := Partition{Topic: p.Topic, Partition: p.Partition, Leader: p.Leader, end: end.Offset}
			if stored, ok := dirs[p.Leader].LookupPartition(p.Topic, p.Partition); ok {
				row.Size = new(float64(stored.Size))
			}
			r.rows[protocol.TopicPartition{Topic: p.Topic, Partition: p.Partition}] = row
		}
	})
	return r, ctx.Err()
}

func compare(before, after reading) Partitions {
	result, seconds := Partitions{Rows: []Partition{}}, after.at.Sub(before.at).Seconds()
	totals, measured := map[string]float64{}, map[string]int{}
	for id, p := range after.rows {
		earlier, ok := before.rows[id]
		if !ok || before.topics[p.Topic].ID != after.topics[p.Topic].ID {
			continue
		}
		p.Records = float64(max(0, p.end-earlier.end)) / seconds
		if p.Size != nil && earlier.Size != nil && *p.Size >= *earlier.Size && p.Leader == earlier.Leader {
			p.Growth = new((*p.Size - *earlier.Size) / seconds)
		}
		result.Rows = append(result.Rows, p)
		totals[p.Topic] += p.Records
		measured[p.Topic]++
	}
	var incomplete []string
	for _, t := range before.topics.Sorted() {
		if after.topics[t.Topic].ID == t.ID && measured[t.Topic] < len(t.Partitions) {
			incomplete = append(incomplete, t.Topic)
			delete(measured, t.Topic)
		}
	}
	if len(incomplete) > 0 {
		result.Gaps = []string{"Partitions of " + phrase.Abbreviate(incomplete) + " have no leader that answers."}
	}
	admin.Sort(result.Rows, func(a, b Partition) int {
		return cmp.Or(cmp.Compare(b.Records, a.Records), cmp.Compare(a.Topic, b.Topic), int(a.Partition-b.Partition))
	})
	for i := range result.Rows {
		p := &result.Rows[i]
		if p.Records > 0 {
			p.Share = p.Records / totals[p.Topic]
		}
		others := float64(measured[p.Topic] - 1)
		delete(measured, p.Topic) // only its busiest partition gets a note
		isHot := others > 0 && p.Records >= hotRate && p.Share >= hotFactor*(1-p.Share)/others
		if isHot && len(result.Notes) < maxRemarked {
			result.Notes = append(result.Notes, fmt.Sprintf(
				"Partition %s gets %s of its topic's records. See its keys with: ottla top --by key --topic %s",
				admin.PartitionName(p.Topic, p.Partition), FormatShare(p.Share), phrase.ShellQuote(p.Topic)))
		}
	}
	return result
}

// HotPartitions returns Partitions.Notes for the topics that are busy enough to have any. It follows ReadSizes, and
// takes 2 seconds if there are such topics.
func (u *Usage) HotPartitions(ctx context.Context, cl *kgo.Client) []string {
	var busy []string
	for _, t := range u.Topics() {
		if size := u.sizes[t.Topic]; size.partitions > 1 && !size.internal && t.Rates[report.UsedRecordsIn] >= hotRate {
			busy = append(busy, t.Topic)
		}
	}
	if len(busy) == 0 || len(u.Gaps) > 0 { // a missing broker would delay the rest for long
		return nil
	}
	p, err := ReadPartitions(ctx, cl, busy...)
	if err != nil {
		return []string{fmt.Sprintf("Hot partitions are not known: %v.", err)}
	}
	return p.Notes
}
