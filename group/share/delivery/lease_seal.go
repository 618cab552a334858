package delivery

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"

	"ottla/internal/meta/lease"
)

// seal returns the lease.Receipt.Seal of a loaded partition. The key is the state's incarnation, which every
// leader knows and no client does, and which a reset, a rewind and a new queue replace.
func (p *partition) seal(r lease.Receipt) uint64 {
	b := append(make([]byte, 0, 128), p.key.TopicID[:]...)
	for _, n := range [...]int64{int64(p.key.Partition), int64(r.Offset), r.Incarnation, int64(r.DeliveryCount)} {
		b = binary.BigEndian.AppendUint64(b, uint64(n))
	}
	mac := hmac.New(sha256.New, binary.BigEndian.AppendUint64(nil, uint64(p.epochs.Incarnation)))
	mac.Write(append(b, p.key.Group...))
	return binary.BigEndian.Uint64(mac.Sum(b[:0]))
}
