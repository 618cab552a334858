// Package accesskey is the wire format in which tools manage the access keys of the SQS API. It rides on Kafka's
// requests for SCRAM credentials, and so shares their ACLs, their way to the controller and their audit.
//
// The tool generates a key, as it does a password. No response ever has a secret, and a request that is decided
// twice creates one key.
package accesskey

import (
	"crypto/rand"
	"encoding/json"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

// tag is ottla's tagged field, with JSON. Apache Kafka and releases before level 7 ignore it.
const tag = 10_000

// Ids and secrets are as long as Amazon's, and need no escaping in a URL or a shell.
const (
	idPrefix     = "OTLA"
	idLength     = 20
	secretLength = 40
	alphabet     = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567" // of rand.Text
)

// Change is the only content of an AlterUserSCRAMCredentials request. The response has a result for User.
type Change struct {
	User   string `json:"user"`
	ID     string `json:"id"` // empty in a deletion: all keys of the user
	Secret string `json:"secret,omitempty"`
	Delete bool   `json:"delete,omitempty"`
}

// Generate returns the change that gives a user a random key.
func Generate(user string) Change {
	return Change{User: user, ID: (idPrefix + rand.Text())[:idLength], Secret: (rand.Text() + rand.Text())[:secretLength]}
}

// String describes the change without its secret.
func (c Change) String() string {
	switch {
	case !c.Delete:
		return "create access key " + c.ID
	case c.ID == "":
		return "delete all access keys"
	}
	return "delete access key " + c.ID
}

// ValidID reports whether Generate could have made the id.
func ValidID(id string) bool { return strings.HasPrefix(id, idPrefix) && isText(id, idLength) }

// ValidSecret reports whether Generate could have made the secret.
func ValidSecret(secret string) bool { return isText(secret, secretLength) }

func isText(s string, length int) bool { return len(s) == length && strings.Trim(s, alphabet) == "" }

// Filter makes a DescribeUserSCRAMCredentials request list keys in place of users. An empty field matches all.
type Filter struct {
	User string `json:"user,omitempty"`
	ID   string `json:"id,omitempty"`
}

// Matches reports whether the filter selects a key.
func (f Filter) Matches(user, id string) bool {
	return (f.User == "" || f.User == user) && (f.ID == "" || f.ID == id)
}

// Description is an entry of the list that answers a Filter.
type Description struct {
	User      string `json:"user"`
	ID        string `json:"id"`
	CreatedMs int64  `json:"created_ms"`
}

type message interface {
	Change | Filter | []Description
}

// Write puts a message into the tags of a request or response.
func Write[M message](tags *kmsg.Tags, m M) {
	encoded, _ := json.Marshal(m) // strings and integers always encode
	tags.Set(tag, encoded)
}

// Read returns the message in the tags of a request or response. With an error, found is true.
func Read[M message](tags *kmsg.Tags) (m M, found bool, err error) {
	tags.Each(func(key uint32, value []byte) {
		if key != tag {
			return
		}
		if found = true; json.Unmarshal(value, &m) != nil { // its error could quote a secret
			err = protocol.Errorf(kerr.InvalidRequest, "The tagged field for access keys is malformed.")
		}
	})
	return m, found, err
}
