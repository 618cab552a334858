package sqs

import (
	"encoding/base64"
	"encoding/binary"

	"ottla/internal/lease"
	"ottla/internal/sqs/api"
)

// A receipt handle is this version byte and the fields of a lease.Receipt, in base64. The partition's leader has
// sealed the receipt and verifies it, so the nodes need no common key.
const handleVersion = 1

func newHandle(r lease.Receipt) string {
	b, _ := binary.Append([]byte{handleVersion}, binary.BigEndian, &r) // fails only for a type without a fixed size
	return base64.RawURLEncoding.EncodeToString(b)
}

func parseHandle(q *api.Queue, handle string) (r lease.Receipt, err error) {
	if handle == "" {
		return r, api.Missing("ReceiptHandle")
	}
	b, err := base64.RawURLEncoding.Strict().DecodeString(handle)
	if err == nil && len(b) == 1+binary.Size(&r) && b[0] == handleVersion {
		if _, err := binary.Decode(b[1:], binary.BigEndian, &r); err == nil && r.Partition.ID == q.TopicID {
			return r, nil
		}
	}
	return r, api.ReceiptHandleIsInvalid.Errorf("The input receipt handle %.256q is not a valid receipt handle.", handle)
}
