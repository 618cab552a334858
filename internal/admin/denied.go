package admin

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/protocol"
	"ottla/protocol/acl"
)

// deniedKind is a type of resource, with Kafka's error for a missing permission on it. The error names
// neither the resource nor the operation, so a message takes both from what the caller was doing.
type deniedKind struct {
	code         *kerr.Error
	prefix, noun string         // in an ACL's resource, and in a sentence
	named        *regexp.Regexp // finds the name in an operation of Cannot
}

var deniedKinds = []deniedKind{
	{kerr.TopicAuthorizationFailed, "topic", "topic", regexp.MustCompile(`topic[ /](.+)|partition (\S+)-\d+`)},
	{kerr.GroupAuthorizationFailed, "group", "group", regexp.MustCompile(`(?:group is named|group|queue)[ /](.+)`)},
	{kerr.TransactionalIDAuthorizationFailed, "txn", "transactional id",
		regexp.MustCompile(`(?:transactional id|transaction of) (.+)`)},
	{kerr.ClusterAuthorizationFailed, "cluster", "the cluster", nil},
}

// neededOperations maps the first words of an operation of Cannot to the ACL operation that it needs.
// The first match counts, and any other operation needs alter.
var neededOperations = []struct {
	words     *regexp.Regexp
	operation string
}{
	{regexp.MustCompile(`^(change the (configs|quotas)|configure)`), "alter-configs"},
	{regexp.MustCompile(`^((describe|read) the configs|list quotas|read (min\.|which nodes))`), "describe-configs"},
	{regexp.MustCompile(`^(produce|abort)`), "write"},
	{regexp.MustCompile(`^(consume|commit|set the offsets|read (offset|topic))`), "read"},
	{regexp.MustCompile(`^create topic`), "create"},
	{regexp.MustCompile(`^delete (topic|records|group|share group)`), "delete"},
	{regexp.MustCompile(`^(describe|list|read|fetch|examine|check|ask|plan)`), "describe"},
}

// anyPrincipal stands for the caller in the command that a refusal suggests.
const anyPrincipal = "ottla acl allow PRINCIPAL "

// NamePrincipal puts a user's name into the commands that a message suggests. It leaves the placeholder
// for a name that would allow everybody.
func NamePrincipal(message, user string) string {
	if user == "" || user == acl.Wildcard || user == protocol.Anonymous.Name {
		return message
	}
	if strings.Contains(user, ":") || strings.HasPrefix(user, "-") {
		user = "User:" + user
	}
	return strings.ReplaceAll(message, anyPrincipal, "ottla acl allow "+ShellName(user)+" ")
}

// denialText explains a missing permission for an operation of Cannot. It is empty for any other error.
func denialText(code *kerr.Error, operation string) string {
	for _, kind := range deniedKinds {
		if kind.code != code {
			continue
		}
		var names []string
		if kind.named != nil {
			if m := kind.named.FindStringSubmatch(operation); m != nil {
				names = []string{strings.Join(m[1:], "")}
				if kind.prefix == "topic" { // only a topic's name cannot contain the separator
					names = strings.Split(names[0], ", ")
				}
			}
		}
		for _, needed := range neededOperations {
			if needed.words.MatchString(operation) {
				return kind.text(needed.operation, names)
			}
		}
		return kind.text("alter", names)
	}
	return ""
}

func (k deniedKind) text(operations string, names []string) string {
	subject, resources := k.noun, k.prefix
	switch {
	case k.named == nil:
	case len(names) == 0:
		subject, resources = "a "+k.noun+" that the broker does not name", k.prefix+"/NAME"
	default:
		var words []string
		for _, name := range names {
			if strings.Contains(name, "*") { // "ottla acl" would read it as a pattern, and allow more
				name = "NAME"
			}
			words = append(words, ShellQuote(k.prefix+"/"+name))
		}
		subject, resources = k.noun+" "+protocol.Printable(strings.Join(names, " or ")), strings.Join(words, " ")
	}
	text := fmt.Sprintf(`no ACL allows you that on %s, or one denies it; an administrator can allow it with "%s%s %s"`,
		subject, anyPrincipal, operations, resources)
	if k.named == nil && slices.Contains(strings.Split(operations, ","), "alter") {
		text += ", which also lets you change all ACLs and users"
	}
	return text
}

// Needs explains err if it is a missing permission on a type of resource (topic, group, txn or cluster):
// the caller needs the comma-separated operations on the named resources. This replaces the advice of
// Cannot, which knows only one request. Needs returns any other error unchanged.
func Needs(err error, operations, resourceType string, names ...string) error {
	for _, kind := range deniedKinds {
		if kind.prefix == resourceType && errors.Is(err, kind.code) {
			return explainDenial(err, &BrokerError{kind.code, kind.text(operations, names)})
		}
	}
	return err
}

// NeedsWrite is Needs for a producer. A broker refuses a producer id in the name of the cluster if the
// caller may write to no topic.
func NeedsWrite(err error, topic string) error {
	if errors.Is(err, kerr.ClusterAuthorizationFailed) {
		text := denialText(kerr.TopicAuthorizationFailed, "produce to topic "+topic)
		return explainDenial(err, &BrokerError{kerr.ClusterAuthorizationFailed, text})
	}
	return Needs(err, "write", "topic", topic)
}

func explainDenial(err error, explained *BrokerError) error {
	old := explained.Code.Error()
	if known, ok := errors.AsType[*BrokerError](err); ok && known.Code == explained.Code {
		old = known.Error()
	}
	return &rewordedError{strings.ReplaceAll(err.Error(), old, explained.Error()), errors.Join(explained, err)}
}
