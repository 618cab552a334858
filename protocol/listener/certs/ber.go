package certs

import (
	"encoding/asn1"
	"slices"
)

// Bouncy Castle and NSS write PKCS12 in BER, which Java reads and encoding/asn1 does not: a value may
// end with two zero bytes in place of having a length, and a string may come in pieces.

const (
	berConstructed = 0x20
	berIndefinite  = 0x80
	maxBERDepth    = 32
)

// parseBER is parseDER for data that may be BER.
func parseBER(ber []byte, out any) bool {
	value, rest, ok := readBER(ber, 0)
	if !ok || len(rest) > 0 {
		return false
	}
	der, err := asn1.Marshal(value)
	return err == nil && parseDER(der, out)
}

// readBER reads one value, and returns it with its content as DER.
func readBER(data []byte, depth int) (value asn1.RawValue, rest []byte, ok bool) {
	if len(data) < 2 || depth > maxBERDepth {
		return value, nil, false
	}
	value = asn1.RawValue{Class: int(data[0] >> 6), Tag: int(data[0] & 0x1f), IsCompound: data[0]&berConstructed != 0}
	indefinite := data[1] == berIndefinite && value.IsCompound
	content := data[2:]
	if !indefinite {
		if content, rest, ok = cutBERContent(data[1:]); !ok {
			return value, nil, false
		}
	}
	if !value.IsCompound {
		value.Bytes = content
		return value, rest, true
	}
	inPieces := value.Class == asn1.ClassUniversal && value.Tag == asn1.TagOctetString
	value.IsCompound = !inPieces
	for indefinite || len(content) > 0 {
		if indefinite && len(content) >= 2 && content[0] == 0 && content[1] == 0 {
			return value, content[2:], true
		}
		var inner asn1.RawValue
		if inner, content, ok = readBER(content, depth+1); !ok {
			return value, nil, false
		}
		der, err := asn1.Marshal(inner)
		if err != nil {
			return value, nil, false
		}
		if inPieces {
			der = inner.Bytes
		}
		value.Bytes = append(value.Bytes, der...)
	}
	return value, rest, true
}

// cutBERContent splits data, which begins with a definite length, after the content.
func cutBERContent(data []byte) (content, rest []byte, ok bool) {
	length, data := uint64(data[0]), data[1:]
	if length >= berIndefinite {
		size := int(length - berIndefinite)
		if size > 4 || size > len(data) {
			return nil, nil, false
		}
		length = 0
		for _, b := range data[:size] {
			length = length<<8 | uint64(b)
		}
		data = data[size:]
	}
	if length > uint64(len(data)) {
		return nil, nil, false
	}
	return slices.Clip(data[:length]), data[length:], true
}

// joinPieces returns the content of a string that has an implicit tag, which readBER cannot recognize.
func joinPieces(value asn1.RawValue) (joined []byte, ok bool) {
	if !value.IsCompound {
		return value.Bytes, true
	}
	for rest := value.Bytes; len(rest) > 0; {
		var piece asn1.RawValue
		if piece, rest, ok = readBER(rest, 0); !ok {
			return nil, false
		}
		joined = append(joined, piece.Bytes...)
	}
	return joined, true
}
