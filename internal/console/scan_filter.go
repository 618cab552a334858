package console

import (
	"bytes"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/registry/search"
)

// recordFilter selects records by a text that they contain, in any case, and by their fields.
type recordFilter struct {
	text  []byte        // in lower case; empty selects all
	in    string        // "key", "value", "header", or "" for all three
	where *search.Query // may be nil

	undecoded atomic.Pointer[string] // the reason, for the first record that was left out and did not decode
}

// parse reads the parameters q, in and where.
func (f *recordFilter) parse(r *request) (err error) {
	f.text, f.in = bytes.ToLower([]byte(r.arg("q"))), r.arg("in")
	if strings.TrimSpace(r.arg("where")) == "" {
		return nil
	}
	if f.where, err = search.Parse(r.arg("where")); err != nil {
		return badInput("The condition has a mistake %v.", err)
	}
	return nil
}

func (f *recordFilter) searches() bool { return len(f.text) > 0 || f.where != nil }

func (f *recordFilter) looksIn(part string) bool {
	return len(f.text) > 0 && (f.in == "" || f.in == part)
}

// accepts decodes only the parts that it looks at.
func (f *recordFilter) accepts(r *kgo.Record, decoder *recordDecoder) bool {
	var key, value decoded
	if f.looksIn("key") || f.where != nil && f.where.ReadsKey() {
		key = decoder.key(r)
	}
	if f.looksIn("value") || f.where != nil && f.where.ReadsValue() {
		value = decoder.value(r)
	}
	if f.findsText(r, key.text, value.text) && (f.where == nil || f.where.Match(r, key.text, value.text)) {
		return true
	}
	for _, part := range []*decoded{&key, &value} {
		if part.err != nil && f.undecoded.Load() == nil {
			f.undecoded.Store(new(part.Reason()))
		}
	}
	return false
}

// findsText looks in a record's bytes, and in its decoded key and value.
func (f *recordFilter) findsText(r *kgo.Record, key, value []byte) bool {
	has := func(content []byte) bool { return bytes.Contains(bytes.ToLower(content), f.text) }
	inHeader := func(h kgo.RecordHeader) bool { return has(append([]byte(h.Key+"="), h.Value...)) }
	return len(f.text) == 0 ||
		f.looksIn("key") && (has(key) || has(r.Key)) ||
		f.looksIn("value") && (has(value) || has(r.Value)) ||
		f.looksIn("header") && slices.ContainsFunc(r.Headers, inHeader)
}
