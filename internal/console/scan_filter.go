package console

import (
	"cmp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/registry/search"
)

// recordFilter selects records by a text that they contain, by their fields and by their timestamps.
type recordFilter struct {
	text  search.Text   // empty selects all
	in    string        // "key", "value", "header", or "" for all three
	where *search.Query // may be nil
	// Both ends are included, and zero if open. Producers choose timestamps, so any offset may be in the range.
	since, until time.Time

	undecoded atomic.Pointer[string] // the reason, for the first record that may match but did not decode
}

// parse reads the parameters q, in, where and until, and time if the scan starts from one. Ages count from now.
func (f *recordFilter) parse(arg func(string) string, from string, now time.Time) (err error) {
	f.text, f.in = search.NewText(arg("q")), arg("in")
	if from == "time" {
		if f.since, err = parseTimeAt(arg("time"), now); err != nil {
			return err
		}
	}
	if strings.TrimSpace(arg("until")) != "" {
		if f.until, err = parseTimeAt(arg("until"), now); err != nil {
			return err
		}
		if f.until.Before(f.since) {
			return badInput("The end time, %s, is before the start, %s.", formatTime(f.until), formatTime(f.since))
		}
	}
	if strings.TrimSpace(arg("where")) == "" {
		return nil
	}
	if f.where, err = search.ParseAt(arg("where"), now); err != nil {
		return badInput("The condition has a mistake %v.", err)
	}
	return nil
}

func (f *recordFilter) searches() bool {
	return !f.text.IsEmpty() || f.where != nil || !f.until.IsZero()
}

func (f *recordFilter) looksIn(part string) bool {
	return !f.text.IsEmpty() && (f.in == "" || f.in == part)
}

// inRange holds for all records if there is no search. The list then has what a consumer reads from that time on.
func (f *recordFilter) inRange(t time.Time) bool {
	return !f.searches() || (!t.Before(f.since) && (f.until.IsZero() || !t.After(f.until)))
}

// accepts decodes only the parts that it looks at.
func (f *recordFilter) accepts(r *kgo.Record, decoder *recordDecoder) bool {
	if !f.inRange(r.Timestamp) {
		return false
	}
	var key, value decoded
	if f.looksIn("key") || f.where != nil && f.where.ReadsKey() {
		key = decoder.key(r)
	}
	if f.looksIn("value") || f.where != nil && f.where.ReadsValue() {
		value = decoder.value(r)
	}
	hasText := f.findsText(r, key.text, value.text)
	if hasText && (f.where == nil || f.where.Match(r, key.text, value.text)) {
		return true
	}
	badKey, badValue := key.err != nil, value.err != nil
	if !(badKey || badValue) || f.undecoded.Load() != nil {
		return false
	}
	mayHaveText := hasText || (badKey && f.looksIn("key")) || (badValue && f.looksIn("value"))
	if mayHaveText && (f.where == nil || f.where.MayMatch(r, key.text, value.text, badKey, badValue)) {
		f.undecoded.Store(new(cmp.Or(key.Reason(), value.Reason())))
	}
	return false
}

// findsText looks in a record's bytes, and in its decoded key and value.
func (f *recordFilter) findsText(r *kgo.Record, key, value []byte) bool {
	has := f.text.In
	inHeader := func(h kgo.RecordHeader) bool { return has(append([]byte(h.Key+"="), h.Value...)) || has(h.Value) }
	return f.text.IsEmpty() ||
		f.looksIn("key") && (has(key) || has(r.Key)) ||
		f.looksIn("value") && (has(value) || has(r.Value)) ||
		f.looksIn("header") && slices.ContainsFunc(r.Headers, inHeader)
}
