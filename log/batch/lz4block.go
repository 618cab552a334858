package batch

import "bytes"

// An LZ4 block is a series of sequences: a token (4 bits of literal length, 4 bits of match
// length-4; 15 means that more length bytes follow), the literals, a 2-byte offset, and the match.
// The last sequence has only literals.
//
// liblz4, which Kafka's brokers and consumers use, relies on two rules for the end of a block that
// the Go decoder does not check: the last match is followed by at least 5 literals, and it starts
// at least 12 bytes before the frame's maximum block size.
const (
	lz4MinMatch     = 4
	lz4LastLiterals = 5
	lz4MatchMargin  = 12
	lz4LongLength   = 15
)

// lz4Ending describes how a block ends.
type lz4Ending struct {
	token    int  // position of the last sequence in the block
	literals int  // length of the last sequence
	tooSoon  bool // liblz4 rejects a match for being too close to the end
}

// findLZ4Ending parses all sequences of a block. It fails unless the last one has only literals.
func findLZ4Ending(src []byte, blockMax int) (e lz4Ending, ok bool) {
	for s, d := 0, 0; s < len(src); {
		e.token = s
		e.literals, s = lz4Length(src, s+1, int(src[s]>>4))
		if s += e.literals; s >= len(src) {
			return e, s == len(src)
		}
		// liblz4 skips its check of the input after a few literals if 16 bytes follow their token.
		unchecked := e.literals < lz4LongLength && len(src)-e.token > 17 && d <= blockMax-32
		cramped := len(src)-s < 2+1+lz4LastLiterals && !unchecked
		var match int
		match, s = lz4Length(src, s+2, int(src[e.token]&0xf))
		start := d + e.literals
		d = start + lz4MinMatch + match
		if cramped || match >= lz4LongLength && len(src)-s < lz4LastLiterals-1 ||
			start > blockMax-lz4MatchMargin || d > blockMax-lz4LastLiterals {
			e.tooSoon = true
		}
	}
	return e, false
}

// lz4Length adds the length bytes at src[s:] to a token's length, if it has any. next lies beyond
// len(src) if they are cut off.
func lz4Length(src []byte, s, length int) (total, next int) {
	for more := length == lz4LongLength; more; s++ {
		if s >= len(src) {
			return length, s + 1
		}
		length, more = length+int(src[s]), src[s] == 0xff
	}
	return length, s
}

// lz4EndsWell reports whether liblz4 reads the block src, which the Go decoder has turned into out.
// Parsing a block again costs half as much as decoding it, so that is done only if the last bytes
// of src and out leave room for a bad ending.
func lz4EndsWell(src, out []byte, blockMax int) bool {
	if !mayEndInMatch(src, out) && !mayEndTooSoon(src, out, blockMax) {
		return true
	}
	e, ok := findLZ4Ending(src, blockMax)
	return ok && !e.tooSoon
}

// mayEndInMatch is true if the last sequence of src has a match, and rarely otherwise.
func mayEndInMatch(src, out []byte) bool {
	// The offset is followed by no length bytes, or by any number of 0xff and one other byte.
	for end := len(src); end >= 2; end-- {
		offset, match := int(le.Uint16(src[end-2:])), len(out)-lz4MinMatch
		if offset > 0 && offset <= match && bytes.Equal(out[match:], out[match-offset:][:lz4MinMatch]) {
			return true
		}
		if end < len(src) && src[end-1] != 0xff {
			break
		}
	}
	return false
}

// mayEndTooSoon is true if src ends in fewer literals than liblz4 needs, and rarely otherwise.
func mayEndTooSoon(src, out []byte, blockMax int) bool {
	for literals := 0; literals < lz4MatchMargin-lz4MinMatch && literals < len(src); literals++ {
		token, end := len(src)-literals-1, len(out)-literals
		if int(src[token]>>4) != literals || end < 0 || !mayEndInMatch(src[:token], out[:end]) {
			continue
		}
		if literals < lz4LastLiterals {
			return true
		}
		// A match that starts within the margin is short, so only its offset precedes this token.
		// Before the offset comes the match's own token or its last literal.
		for start := end - lz4MinMatch; start > blockMax-lz4MatchMargin && token >= 3; start-- {
			if before := src[token-3]; int(before) == end-start-lz4MinMatch || before == out[start-1] {
				return true
			}
		}
	}
	return false
}
