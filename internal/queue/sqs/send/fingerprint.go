package send

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/queue/sqs/api"
)

// fingerprintHeader holds the fingerprint of a message that is deduplicated, in hexadecimal.
const fingerprintHeader = api.HeaderPrefix + "fingerprint"

// fingerprint stands for a deduplication id in its scope. Messages are duplicates if theirs are equal.
type fingerprint [16]byte

// setFingerprint gives the message its fingerprint in a queue, if any, in place of one that it has inherited.
func (m *message) setFingerprint(q *api.Queue) {
	if m.deduplicated() {
		m.Headers = slices.DeleteFunc(slices.Clone(m.Headers), isFingerprint)
	}
	id := m.Letter
	if q.FIFO {
		id = m.header(api.DeduplicationHeader)
	}
	if id == nil {
		return
	}
	b := kbin.AppendCompactString(make([]byte, 0, 384), q.Name)
	b = kbin.AppendInt64(kbin.AppendInt64(b, q.CreatedMs), q.PurgedMs)
	b = kbin.AppendCompactBytes(b, id)
	if q.DeduplicatePerGroup {
		b = kbin.AppendCompactBytes(b, m.Key)
	}
	sum := sha256.Sum256(b)
	text := hex.AppendEncode(nil, sum[:len(fingerprint{})])
	m.Headers = append(slices.Clip(m.Headers), kmsg.Header{Key: fingerprintHeader, Value: text})
}

func (m *message) deduplicated() bool { return slices.ContainsFunc(m.Headers, isFingerprint) }

func isFingerprint(h kmsg.Header) bool { return h.Key == fingerprintHeader }

func parseFingerprint(text []byte) (f fingerprint, ok bool) {
	if len(text) != hex.EncodedLen(len(f)) {
		return f, false
	}
	_, err := hex.Decode(f[:], text)
	return f, err == nil
}
