package sasl

import (
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// InitialUsersSetting lists the SCRAM users that a new cluster begins with.
const InitialUsersSetting = "ottla.scram.initial.users"

// InitialUser is one entry of InitialUsersSetting.
type InitialUser struct {
	Name       string
	Mechanism  ScramMechanism
	Credential Credential
}

// ParseInitialUsers reads entries in the syntax of `kafka-storage format --add-scram`, separated by
// semicolons, commas or white space:
//
//	SCRAM-SHA-512=[name=admin,password=secret]
//	SCRAM-SHA-256=[name=app,iterations=8192,salt="BASE64",saltedpassword="BASE64"]
//
// A value in double quotes may contain ',' and ']'. An error never quotes the text.
func ParseInitialUsers(text string) ([]InitialUser, error) {
	var users []InitialUser
	for {
		if text = strings.TrimLeft(text, ";, \t\r\n"); text == "" {
			return users, nil
		}
		user, rest, err := parseInitialUser(text)
		if err == nil && slices.ContainsFunc(users, func(u InitialUser) bool {
			return u.Name == user.Name && u.Mechanism == user.Mechanism
		}) {
			err = errors.New("an earlier entry has the same user and mechanism")
		}
		if err != nil {
			return nil, fmt.Errorf("%s: entry %d: %w", InitialUsersSetting, len(users)+1, err)
		}
		users, text = append(users, user), rest
	}
}

func parseInitialUser(text string) (user InitialUser, rest string, err error) {
	name, text, _ := strings.Cut(text, "=[")
	mechanism, ok := scramMechanismOf(name)
	if !ok {
		return user, "", errors.New("expected SCRAM-SHA-256=[...] or SCRAM-SHA-512=[...]")
	}
	fields, rest, err := parseInitialFields(text)
	if err != nil {
		return user, "", err
	}
	if fields["name"] == "" {
		return user, "", errors.New("name is missing")
	}
	credential, err := initialCredential(mechanism, fields)
	return InitialUser{Name: fields["name"], Mechanism: mechanism, Credential: credential}, rest, err
}

// parseInitialFields reads `key=value,...]`.
func parseInitialFields(text string) (fields map[string]string, rest string, err error) {
	fields = map[string]string{}
	for {
		key, after, _ := strings.Cut(text, "=")
		key = strings.TrimSpace(key)
		if !slices.Contains([]string{"name", "password", "saltedpassword", "salt", "iterations"}, key) {
			return nil, "", errors.New("expected name, password, saltedpassword, salt or iterations")
		}
		end := strings.IndexAny(after, ",]")
		value := after[:max(end, 0)]
		if quoted, ok := strings.CutPrefix(after, `"`); ok {
			value, _, _ = strings.Cut(quoted, `"`)
			end = len(value) + 2
		}
		if end < 0 || end >= len(after) || after[end] != ',' && after[end] != ']' {
			return nil, "", fmt.Errorf("expected ',' or ']' after the value of %s", key)
		}
		fields[key], text = value, after[end+1:]
		if after[end] == ']' {
			return fields, text, nil
		}
	}
}

func initialCredential(m ScramMechanism, fields map[string]string) (Credential, error) {
	iterations := MinIterations
	if text, set := fields["iterations"]; set {
		var err error
		if iterations, err = strconv.Atoi(text); err != nil || iterations < MinIterations || iterations > MaxIterations {
			return Credential{}, fmt.Errorf("iterations must be between %d and %d", MinIterations, MaxIterations)
		}
	}
	salt, err := base64.StdEncoding.DecodeString(fields["salt"])
	if err != nil {
		return Credential{}, errors.New("salt is not valid base64")
	}
	var salted []byte
	switch {
	case fields["password"] != "":
		if len(salt) == 0 {
			salt = newSalt()
		}
		salted, err = m.SaltPassword(fields["password"], salt, iterations)
	case fields["saltedpassword"] == "" || len(salt) == 0:
		err = errors.New("give either password, or saltedpassword and salt")
	default:
		salted, err = base64.StdEncoding.DecodeString(fields["saltedpassword"])
		if size := m.newHash().Size(); err != nil || len(salted) != size {
			err = fmt.Errorf("saltedpassword must be %d bytes in base64", size)
		}
	}
	return m.Credential(salted, salt, iterations), err
}

// newSalt returns a random salt. Like those of Kafka's tools it is 26 lower-case letters and digits.
func newSalt() []byte { return []byte(strings.ToLower(rand.Text())) }

// FormatInitialUser returns an entry for InitialUsersSetting that does not reveal the password.
// The entry is still a secret: a SCRAM client can log in with the salted password.
func FormatInitialUser(mechanism, name, password string) (string, error) {
	m, ok := scramMechanismOf(mechanism)
	switch {
	case !ok:
		return "", fmt.Errorf("%q is not SCRAM-SHA-256 or SCRAM-SHA-512", mechanism)
	case name == "" || strings.Contains(name, `"`):
		return "", errors.New("the user name must not be empty or contain a double quote")
	}
	salt := newSalt()
	salted, err := m.SaltPassword(password, salt, MinIterations)
	if err != nil {
		return "", err
	}
	return fmt.Sprintf(`%s=[name="%s",iterations=%d,salt="%s",saltedpassword="%s"]`,
		m, name, MinIterations, encode(salt), encode(salted)), nil
}

func encode(b []byte) string { return base64.StdEncoding.EncodeToString(b) }
