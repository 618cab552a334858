package sasl

import (
	"encoding/base64"
	"errors"
	"strings"
	"unicode/utf8"
)

// The SCRAM extensions that a server acts on.
const (
	tokenExtension = "tokenauth" // the user name is the id of a delegation token (KIP-48)
	nodeExtension  = "ottlanode" // if the user is the node's own, check against its login module
)

// clientFirst is SCRAM's first message: "n,[a=authzid],n=user,r=nonce[,extensions]".
type clientFirst struct {
	header, bare    string // the GS2 header, and the rest
	authorizationID string
	user, nonce     string
	token, node     bool
}

// cutGS2Header splits off "n,[a=authzid],". Kafka's mechanisms have no channel binding.
func cutGS2Header(message string) (authorizationID, rest string, err error) {
	rest, ok := strings.CutPrefix(message, "n,")
	if !ok {
		return "", "", errors.New(`the message does not begin with "n,": channel binding is not supported`)
	}
	field, rest, ok := strings.Cut(rest, ",")
	if ok && field != "" {
		authorizationID, ok = parseName(field, "a=")
	}
	if !ok {
		return "", "", errors.New("invalid authorization id")
	}
	return authorizationID, rest, nil
}

func parseClientFirst(message string) (m clientFirst, err error) {
	if m.authorizationID, m.bare, err = cutGS2Header(message); err != nil {
		return m, err
	}
	m.header = message[:len(message)-len(m.bare)]
	fields := strings.Split(m.bare, ",")
	if len(fields) < 2 {
		return m, errors.New("the user name or the nonce is missing")
	}
	var ok bool
	if m.user, ok = parseName(fields[0], "n="); !ok {
		return m, errors.New("invalid user name")
	}
	if m.nonce, ok = strings.CutPrefix(fields[1], "r="); !ok || !printable(m.nonce) {
		return m, errors.New("invalid nonce")
	}
	for _, field := range fields[2:] {
		name, value, _ := strings.Cut(field, "=")
		switch {
		case name == "" || value == "":
			return m, errors.New("invalid extension")
		case name == tokenExtension:
			m.token = strings.EqualFold(value, "true")
		case name == nodeExtension:
			m.node = value == "true"
		}
	}
	return m, nil
}

// clientFinal is SCRAM's second message: "c=binding,r=nonce[,extensions],p=proof".
type clientFinal struct {
	binding, nonce string
	withoutProof   string
	proof          []byte
}

func parseClientFinal(message string) (m clientFinal, err error) {
	at := strings.LastIndex(message, ",p=")
	if at < 0 {
		return m, errors.New("the proof is missing")
	}
	m.withoutProof = message[:at]
	if m.proof, err = base64.StdEncoding.DecodeString(message[at+len(",p="):]); err != nil {
		return m, errors.New("the proof is not valid base64")
	}
	fields := strings.SplitN(m.withoutProof, ",", 3)
	if len(fields) < 2 || !strings.HasPrefix(fields[0], "c=") || !strings.HasPrefix(fields[1], "r=") {
		return m, errors.New("the channel binding or the nonce is missing")
	}
	m.binding, m.nonce = fields[0][2:], fields[1][2:]
	return m, nil
}

var (
	nameEscaper   = strings.NewReplacer("=", "=3D", ",", "=2C")
	nameUnescaper = strings.NewReplacer("=3D", "=", "=2C", ",")
)

// parseName reads a field that holds a name with "," and "=" escaped.
func parseName(field, prefix string) (string, bool) {
	escaped, ok := strings.CutPrefix(field, prefix)
	name := strings.Clone(nameUnescaper.Replace(escaped))
	return name, ok && name != "" && utf8.ValidString(name) && !strings.Contains(name, "\x00") &&
		nameEscaper.Replace(name) == escaped
}

// printable tells whether s is not empty and has only visible ASCII characters.
func printable(s string) bool {
	return s != "" && !strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r > '~' })
}
