package sqs

import (
	"encoding/base64"
	"encoding/binary"
	"hash/crc32"

	"ottla/internal/meta/lease"
	"ottla/internal/queue/sqs/api"
)

// A receipt handle is this version byte, the fields of a lease.Receipt and a checksum, in base64. The partition's
// leader has sealed the receipt and verifies it, so the nodes need no common key. The checksum tells a corrupt handle
// from one of a new partition, whose leader is worth waiting for.
const handleVersion = 1

func newHandle(r lease.Receipt) string {
	b, _ := binary.Append([]byte{handleVersion}, binary.BigEndian, &r) // fails only for a type without a fixed size
	return base64.RawURLEncoding.EncodeToString(binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b)))
}

func parseHandle(q *api.Queue, handle string) (r lease.Receipt, err error) {
	if handle == "" {
		return r, api.Missing("ReceiptHandle")
	}
	if b, err := base64.RawURLEncoding.DecodeString(handle); err == nil && len(b) > 0 {
		_, err := binary.Decode(b[1:], binary.BigEndian, &r)
		if err == nil && newHandle(r) == handle && r.Partition.ID == q.TopicID {
			return r, nil
		}
	}
	return r, api.ReceiptHandleIsInvalid.Errorf("The input receipt handle %.256q is not a valid receipt handle.", handle)
}
