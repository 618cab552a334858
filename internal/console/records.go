package console

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"ottla/internal/admin"
	"ottla/internal/base/phrase"
)

const recordsPath = topicPath + "/records"

// How long one request scans. The first step of a search is short, so that the page appears at once;
// the page's script then asks for further steps until the person stops it.
const (
	firstSearchStep = 150 * time.Millisecond
	scanStep        = time.Second
	maxScanNotes    = 5
)

// recordList is one step of browsing, searching or tailing a topic.
type recordList struct {
	Topic     *topicLayout
	Rows      []recordRow
	Read      int64    // offsets that this step has passed
	Next      string   // the URL of the next step; empty at the end
	Follow    string   // "tail" or "search" if the script is to go on by itself
	Wanted    int      // how many rows a search looks for before it pauses
	Notes     []string // on the partitions
	Undecoded string   // a note on the records that a search could not decode
	Withheld  string   // the partitions that an open transaction keeps from being read to the end
	Newest    bool     // newest first
	Partial   bool     // this is not the first step

	TopicID  string
	Columns  []string // the chosen fields
	Offered  []string // other fields that the records have
	Download string   // the URL of the whole result, without its format
	Copy     string   // the URL of the form that copies the whole result
}

// browseRecords reads the parameters partition, from (newest, oldest, offset, time, live), offset,
// time, until, q, in, where, key and value (their formats), column, uncommitted and cursor. A later step
// also has topic-id; missed, the partitions that earlier steps could not read to the end; and undecoded,
// if they have left out a record that did not decode.
func browseRecords(r *request, t *topicLayout) error {
	list := &recordList{Topic: t, Wanted: pageSize, Partial: r.arg("cursor") != ""}
	list.TopicID = t.identity()
	list.Columns, _ = r.chosenColumns() // planScan reports the error
	list.Download = withQuery(recordsPath+"/download", r.http.URL.Query(), []any{"cursor", "", "topic-id", list.TopicID})
	list.Copy = withQuery(copyPath, r.http.URL.Query(), []any{"cursor", "", "topic-id", list.TopicID})
	if err := r.fillRecordList(list); err != nil {
		r.problem = r.problemOf(err) // shown above the form, in which the person can correct it
	}
	if !r.fromScript() {
		r.readRemoteSizes(t.Partitions) // for the badge
	}
	return r.render(topicPage(t, "records", recordsPath, list))
}

func (r *request) fillRecordList(list *recordList) error {
	if list.Partial {
		if err := list.Topic.checkSame(r.arg("topic-id"), "Press Show to start again."); err != nil {
			return err
		}
	}
	end, err := r.beginScan()
	if err != nil {
		return err
	}
	defer end()
	began, budget := time.Now(), scanStep
	isolation := r.isolation()
	s, err := r.planScan(list.Topic, isolation)
	if err != nil {
		return err
	}
	searching, live := s.filter.searches(), r.arg("from") == "live"
	if searching && !r.fromScript() {
		budget = firstSearchStep
	}
	if list.Rows, err = s.run(r.fetcher(s, isolation), func() bool { return time.Since(began) > budget }); err != nil {
		return err
	}
	if s.read == 0 && !list.Partial {
		if err := r.probeRead(s, isolation); err != nil {
			return err
		}
	}
	list.Read, list.Newest, list.Withheld = s.read, s.backward, admin.Abbreviate(s.withheld)
	list.Offered = s.columns.others()
	r.planNextStep(list, s, live)
	if live {
		list.Follow = "tail"
	} else if searching && list.Next != "" && len(list.Rows) < pageSize {
		list.Follow = "search"
	}
	return nil
}

func (r *request) isolation() int8 {
	if r.arg("uncommitted") != "" {
		return readUncommitted
	}
	return readCommitted
}

// endAtStableOffsets moves each End from the high watermark to the last stable offset. It returns the
// partitions in which that leaves out records.
func (r *request) endAtStableOffsets(partitions []*partitionLayout) (withheld []string) {
	highWatermarks := make([]int64, len(partitions))
	for i, p := range partitions {
		highWatermarks[i] = p.End
	}
	r.listOffsets(partitions, latestOffset, readCommitted, func(p *partitionLayout, offset int64) { p.End = offset })
	for i, p := range partitions {
		if p.OffsetsErr == nil && p.End < highWatermarks[i] {
			withheld = append(withheld, fmt.Sprint(p.Partition))
		}
	}
	return withheld
}

// pinnedTime is a time as a parameter, or empty for the zero time. An age would move from step to step.
func pinnedTime(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format("2006-01-02 15:04:05.999")
}

// planNextStep sets the URL of the next step, and the notes on what the scan has left out so far.
func (r *request) planNextStep(list *recordList, s *recordScan, live bool) {
	var cursor, missed []string
	var previous map[int32]int64
	if list.Partial {
		previous, _ = parseCursor(r.arg("cursor")) // planScan has reported an error
		missed = strings.FieldsFunc(r.arg("missed"), func(c rune) bool { return c < '0' || c > '9' })
	}
	if len(missed) > 0 {
		list.Notes = append(list.Notes, "Records may be missing: an earlier step could not read partition "+
			admin.Abbreviate(missed)+".")
	}
	skipped := false
	for _, p := range s.partitions {
		if p.err != nil && len(list.Notes) < maxScanNotes {
			list.Notes = append(list.Notes, fmt.Sprintf("Partition %d is left out: %v.", p.Partition, p.err))
		}
		offset, more := s.resumeAt(p)
		waits := live && p.OffsetsErr != nil // a tail goes on where it was, once the leader is back
		if index := fmt.Sprint(p.Partition); p.err != nil && !waits && !slices.Contains(missed, index) {
			missed = append(missed, index)
		}
		if waits && !list.Partial {
			offset, more = math.MaxInt64, true // the end, wherever that is by then
		} else if waits {
			offset, more = previous[p.Partition]
		} else if live {
			skipped = skipped || more
			offset, more = p.End, true
		}
		if more {
			cursor = append(cursor, fmt.Sprintf("%d_%d", p.Partition, offset))
		}
	}
	if skipped {
		list.Notes = append(list.Notes, "Records arrive faster than they can be shown, so the tail skips some.")
	}
	undecoded := r.noteUndecoded(list, &s.filter)
	if len(cursor) > 0 || live {
		list.Next = r.linkWith("cursor", strings.Join(cursor, "."), "missed", strings.Join(missed, "."),
			"topic-id", list.Topic.identity(), "undecoded", undecoded,
			"time", pinnedTime(s.filter.since), "until", pinnedTime(s.filter.until))
	}
}

// noteUndecoded warns that a search may have missed records, and returns the next step's parameter.
func (r *request) noteUndecoded(list *recordList, f *recordFilter) string {
	note := "Matches may be missing, because the search saw only the bytes of records that do not decode."
	if reason := f.undecoded.Load(); reason != nil {
		note += " For example: " + *reason
	} else if !list.Partial || r.arg("undecoded") == "" {
		return ""
	}
	list.Undecoded = note
	return "1"
}

// probeRead fetches at the end of a partition, so that a user without the permission Read is told so
// even if there is nothing to read.
func (r *request) probeRead(s *recordScan, isolation int8) (err error) {
	i := slices.IndexFunc(s.partitions, func(p *partitionScan) bool { return p.err == nil })
	if i < 0 {
		return nil
	}
	p := s.partitions[i]
	r.fetchRecords([]wantedRecords{{p.partitionLayout, p.End, 1, func(_ admin.Fetched, failure error) {
		if denied(failure) {
			err = cannotRead(p.topic, failure)
		}
	}}}, isolation)
	return err
}

// planScan turns the parameters into the range of offsets to read in each partition.
func (r *request) planScan(t *topicLayout, isolation int8) (*recordScan, error) {
	partitions := t.Partitions
	if text := r.arg("partition"); text != "" {
		p, err := t.partition(text)
		if err != nil {
			return nil, err
		}
		partitions = []*partitionLayout{p}
	} else if len(partitions) > maxScanPartitions {
		return nil, badInput("Choose a partition: the console reads at most %s at once.",
			plural(maxScanPartitions, "partition"))
	}
	from := r.scanStart()
	s := &recordScan{
		backward: from == "" || from == "newest" || from == "live",
		aborted:  isolation == readUncommitted,
		decoder:  r.newRecordDecoder(),
	}
	columns, columnsErr := r.chosenColumns()
	if err := cmp.Or(s.filter.parse(r.arg, from, time.Now()), columnsErr); err != nil {
		return nil, err
	}
	s.columns.chosen = columns
	r.readOffsets(partitions, readUncommitted)
	if isolation == readCommitted {
		s.withheld = r.endAtStableOffsets(partitions)
	}
	positions, err := r.startPositions(partitions, cmp.Or(from, "newest"), s.filter.since, isolation)
	for _, p := range partitions {
		position, listed := positions[p.Partition]
		switch {
		case from == "live" && !listed: // a partition that has been added since the previous step
			s.add(p, 0, p.End)
		case !listed:
		case s.backward && from != "live":
			s.add(p, 0, position)
		default:
			s.add(p, position, p.End)
		}
	}
	return s, err
}

// scanStart returns the parameter from, or what the other parameters imply for it.
func (r *request) scanStart() string {
	from := r.arg("from")
	if from == "" && r.arg("offset") != "" {
		return "offset"
	} else if from == "" && r.arg("time") != "" {
		return "time"
	}
	return from
}

// startPositions returns where the scan begins in each partition that it has yet to read.
func (r *request) startPositions(
	partitions []*partitionLayout, from string, since time.Time, isolation int8,
) (map[int32]int64, error) {
	if r.arg("cursor") != "" {
		return parseCursor(r.arg("cursor"))
	}
	var offset int64
	var err error
	switch from {
	case "newest", "live":
		offset = math.MaxInt64
	case "oldest":
	case "offset":
		offset, err = parseInt("The offset", r.arg("offset"), 0, math.MaxInt64)
	case "time":
		return r.positionsAtTime(partitions, since, isolation), nil
	default:
		err = badInput("Start from newest, oldest, offset, time or live.")
	}
	positions := map[int32]int64{}
	for _, p := range partitions {
		positions[p.Partition] = offset
	}
	return positions, err
}

func (r *request) positionsAtTime(partitions []*partitionLayout, at time.Time, isolation int8) map[int32]int64 {
	found := make([]int64, len(partitions[0].topic.Partitions)) // the leaders answer concurrently
	r.listOffsets(partitions, max(0, at.UnixMilli()), isolation, func(p *partitionLayout, offset int64) {
		if found[p.Partition] = offset; offset < 0 {
			found[p.Partition] = p.End
		}
	})
	positions := map[int32]int64{}
	for _, p := range partitions {
		positions[p.Partition] = found[p.Partition]
	}
	return positions
}

// parseTime reads a field whose label says that it is in UTC.
func parseTime(text string) (time.Time, error) { return parseTimeAt(text, time.Now()) }

func parseTimeAt(text string, now time.Time) (time.Time, error) {
	t, err := phrase.ParseTimeInUTC(text, now)
	if err != nil {
		return t, badInput("Invalid time %.50q: %v.", text, err)
	}
	return t, nil
}

// parseCursor reads PARTITION_OFFSET pairs with dots between them.
func parseCursor(text string) (map[int32]int64, error) {
	positions := map[int32]int64{}
	for pair := range strings.SplitSeq(text, ".") {
		left, right, _ := strings.Cut(pair, "_")
		partition, partitionErr := strconv.ParseInt(left, 10, 32)
		offset, offsetErr := strconv.ParseInt(right, 10, 64)
		if partitionErr != nil || offsetErr != nil || offset < 0 || len(positions) == maxScanPartitions {
			return nil, badInput("The position in this link is damaged. Press Show to start again.")
		}
		positions[int32(partition)] = offset
	}
	return positions, nil
}
