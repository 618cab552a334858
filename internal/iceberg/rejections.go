package iceberg

// This file groups the records of a side table by their reasons, in bounded time and memory.

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"ottla/internal/base/lazy"
	"ottla/internal/iceberg/columns"
	"ottla/internal/iceberg/table"
	"ottla/internal/registry/typed"
	"ottla/internal/storage/status"
)

// The limits of one summary. It also begins no further file after Options.FileBytes.
const (
	summaryTime                         = 5 * time.Second
	maxSummaryFiles, maxSummaryRows     = 256, 100_000
	maxCountedGroups, maxReportedGroups = 1000, 50
	maxExampleBytes                     = 200
)

// A broker makes one summary at a time. It admits maxSummaryCalls, and keeps maxKeptSummaries.
const maxSummaryCalls, maxKeptSummaries = 8, 16

const busyWithRejections = "the broker is reading other side tables; try again"

var errSummaryFull = errors.New("the summary has reached a limit")

// summaries is a broker's state for readRejections.
type summaries struct {
	calls int // under Service.mu

	reading sync.Mutex
	// kept is under reading, by the key of the side table's metadata file. An open console asks every few seconds.
	kept map[string]status.Rejections
}

// readRejections calls done once, and does not wait.
func (s *Service) readRejections(side *table.Table, done func(status.Rejections)) {
	none := status.Rejections{Total: side.Summary().Rows, Groups: []status.RejectionGroup{}}
	if none.Total == 0 {
		done(none)
		return
	}
	s.mu.Lock()
	admitted := s.ctx.Err() == nil && s.summaries.calls < maxSummaryCalls
	if admitted {
		s.summaries.calls++
		s.running.Go(func() {
			r := s.summaryOf(side)
			s.mu.Lock()
			s.summaries.calls--
			s.mu.Unlock()
			done(r)
		})
	}
	s.mu.Unlock()
	if !admitted {
		none.Error = busyWithRejections
		done(none)
	}
}

func (s *Service) summaryOf(side *table.Table) status.Rejections {
	m, key := &s.summaries, side.Object().Key
	m.reading.Lock()
	defer m.reading.Unlock()
	if r, found := m.kept[key]; found {
		return r
	}
	ctx, cancel := context.WithTimeout(s.ctx, summaryTime)
	defer cancel()
	var g grouping
	err := g.read(ctx, side, s.o.FileBytes)
	r := g.result(side.Summary().Rows)
	isPart := errors.Is(err, errSummaryFull) || (ctx.Err() != nil && r.Read > 0)
	if err != nil && !isPart {
		r.Error = err.Error()
		return r
	}
	if m.kept == nil || len(m.kept) >= maxKeptSummaries {
		m.kept = map[string]status.Rejections{}
	}
	m.kept[key] = r
	return r
}

// grouping is a summary in progress.
type grouping struct {
	rows   int64
	groups map[string]*status.RejectionGroup // by reasonPattern

	// The previous row's reason, which most rows repeat, and its group. That is nil beyond maxCountedGroups.
	reason string
	group  *status.RejectionGroup
}

// read begins with the newest files.
func (g *grouping) read(ctx context.Context, side *table.Table, maxBytes int64) error {
	var files []table.Listed
	keepNewest := func() {
		slices.SortStableFunc(files, func(a, b table.Listed) int { return cmp.Compare(b.Version, a.Version) })
		files = files[:min(len(files), maxSummaryFiles)]
	}
	err := side.EachFile(ctx, func(f table.Listed) {
		if files = append(files, f); len(files) > 2*maxSummaryFiles {
			keepNewest()
		}
	})
	if err != nil {
		return err
	}
	keepNewest()
	schema := columns.Side()
	schema.Fields = slices.DeleteFunc(schema.Fields, func(f typed.Field) bool {
		return !slices.Contains([]string{"partition", "offset", "value", "reason"}, f.Name)
	})
	for _, f := range files {
		if maxBytes <= 0 {
			return errSummaryFull
		}
		maxBytes -= f.Size
		err := side.Store().ReadRows(ctx, f.File, schema, func(_ int, row []typed.Value) error {
			if g.rows == maxSummaryRows {
				return errSummaryFull
			}
			g.add(int32(row[0].Int), row[1].Int, row[2], row[3].Bytes)
			return ctx.Err()
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (g *grouping) add(partition int32, offset int64, value typed.Value, reason []byte) {
	if g.groups == nil {
		g.groups = map[string]*status.RejectionGroup{}
	}
	if g.rows == 0 || g.reason != string(reason) {
		g.reason = string(reason)
		pattern := reasonPattern(g.reason)
		g.group = g.groups[pattern]
		if g.group == nil && len(g.groups) < maxCountedGroups {
			g.group = &status.RejectionGroup{
				Reason: g.reason, Partition: partition, Offset: offset, Value: startOf(value), ValueBytes: len(value.Bytes),
			}
			g.groups[pattern] = g.group
		}
	}
	g.rows++
	if g.group != nil {
		g.group.Count++
	}
}

func (g *grouping) result(total int64) status.Rejections {
	r := status.Rejections{Total: total, Read: g.rows, Other: g.rows, Groups: []status.RejectionGroup{}}
	for _, group := range g.groups {
		r.Groups = append(r.Groups, *group)
	}
	slices.SortFunc(r.Groups, func(a, b status.RejectionGroup) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Reason, b.Reason))
	})
	r.Groups = slices.Clone(r.Groups[:min(len(r.Groups), maxReportedGroups)])
	for _, group := range r.Groups {
		r.Other -= group.Count
	}
	return r
}

// startOf copies the start of a value, and splits no character of a text.
func startOf(value typed.Value) []byte {
	if !value.Valid {
		return nil
	}
	end := min(len(value.Bytes), maxExampleBytes)
	for end < len(value.Bytes) && end > maxExampleBytes-utf8.UTFMax && !utf8.RuneStart(value.Bytes[end]) {
		end--
	}
	return append([]byte{}, value.Bytes[:end]...)
}

// variablePart matches a quoted text with the word before it that makes it a name, a UUID, or a number.
var variablePart = lazy.Regexp(`(?:field |property )?"(?:[^"\\]|\\.)*"?|` +
	`\b[[:xdigit:]]{8}(?:-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}\b|-?\b\d[\w.+-]*`)

// reasonPattern leaves out the values and positions in a reason. It keeps the names of fields.
func reasonPattern(reason string) string {
	return variablePart().ReplaceAllStringFunc(reason, func(part string) string {
		if strings.HasPrefix(part, "field ") || strings.HasPrefix(part, "property ") {
			return part
		}
		return "?"
	})
}
