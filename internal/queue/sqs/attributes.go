package sqs

import (
	"crypto/md5"
	"encoding/binary"
	"encoding/hex"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"ottla/internal/queue/sqs/api"
	"ottla/protocol/queueheader"
)

const (
	maxAttributes    = 10
	maxAttributeName = 256 // also of a type
)

// attribute is a message attribute. Its type is String, Number or Binary, with an optional label after a dot.
type attribute struct {
	DataType    string
	StringValue text   `json:",omitzero"`
	BinaryValue []byte `json:",omitzero"`
}

func baseType(dataType string) string {
	base, _, _ := strings.Cut(dataType, ".")
	return base
}

func (a attribute) binary() bool { return baseType(a.DataType) == "Binary" }

func (a attribute) value() []byte {
	if a.binary() {
		return a.BinaryValue
	}
	return a.StringValue
}

// fault completes a sentence about what is wrong with the attribute, or returns "".
func (a attribute) fault() string {
	switch base := baseType(a.DataType); {
	case base != "String" && base != "Number" && base != "Binary", !isText([]byte(a.DataType)):
		return "must have the type String, Number or Binary, with an optional label after a dot"
	case len(a.DataType) > maxAttributeName:
		return "has a type of more than 256 bytes"
	case len(a.value()) == 0:
		return "must contain a non-empty value of type '" + base + "'"
	case len(a.StringValue) > 0 && len(a.BinaryValue) > 0:
		return "has both a StringValue and a BinaryValue"
	case !isText(a.StringValue):
		return "has an invalid character: " + textRule
	case base == "Number" && !isNumber(string(a.StringValue)):
		return "must be a decimal number with a magnitude from 1e-128 to 1e126"
	}
	return ""
}

func isNumber(s string) bool {
	f, err := strconv.ParseFloat(s, 64)
	f = math.Abs(f)
	return err == nil && strings.Trim(s, "0123456789+-.eE") == "" && (f == 0 || 1e-128 <= f && f <= 1e126)
}

func nameFault(name string) string {
	foreign := func(c rune) bool { return !unicode.IsLetter(c) && !strings.ContainsRune("0123456789-_.", c) }
	switch lower := strings.ToLower(name); {
	case name == "" || len(name) > maxAttributeName:
		return "must have a name of 1 to 256 bytes"
	case strings.ContainsFunc(name, foreign), strings.Contains("."+name+".", ".."):
		return "must have a name of letters, digits, hyphens and underscores, with single dots between them"
	case strings.HasPrefix(lower, "aws."), strings.HasPrefix(lower, "amazon."), isOwnHeader(name):
		return "has a reserved name"
	}
	return ""
}

// isOwnHeader reports whether a header is the broker's, and no message attribute.
func isOwnHeader(name string) bool {
	return strings.HasPrefix(name, api.HeaderPrefix) || strings.HasPrefix(name, queueheader.DeadLetterPrefix) ||
		queueheader.IsOfRedrive(name) || name == queueheader.CopyOmitted
}

type attributes map[string]attribute

func (as attributes) names() []string { return slices.Sorted(maps.Keys(as)) }

func (as attributes) check() error {
	if len(as) > maxAttributes {
		return api.InvalidParameterValue.Errorf("Number of message attributes [%d] exceeds the allowed maximum [%d].",
			len(as), maxAttributes)
	}
	for _, name := range as.names() {
		for _, fault := range []string{nameFault(name), as[name].fault()} {
			if fault != "" {
				return api.InvalidParameterValue.Errorf("Message (user) attribute '%.256s' %s.", name, fault)
			}
		}
	}
	return nil
}

// size is what the attributes add to the size of their message.
func (as attributes) size() (size int) {
	for name, a := range as {
		size += len(name) + len(a.DataType) + len(a.value())
	}
	return size
}

// digest is the checksum that SDKs verify, or "" without attributes.
func (as attributes) digest() string {
	if len(as) == 0 {
		return ""
	}
	var b []byte
	field := func(value []byte) { b = append(binary.BigEndian.AppendUint32(b, uint32(len(value))), value...) }
	for _, name := range as.names() {
		a, transport := as[name], byte(1)
		if a.binary() {
			transport = 2
		}
		field([]byte(name))
		field([]byte(a.DataType))
		b = append(b, transport)
		field(a.value())
	}
	return digest(b)
}

func digest(b []byte) string {
	sum := md5.Sum(b)
	return hex.EncodeToString(sum[:])
}

// selects reports whether the names that a receiver has asked for include this one.
func selects(patterns []string, name string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		prefix, wildcard := strings.CutSuffix(pattern, ".*")
		return pattern == name || pattern == "All" || pattern == "*" || wildcard && strings.HasPrefix(name, prefix)
	})
}
