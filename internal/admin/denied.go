package admin

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/base/remedy"
	"ottla/protocol"
	"ottla/protocol/acl"
)

// deniedKind is a type of resource, with Kafka's error for a missing permission on it.
type deniedKind struct {
	code         *kerr.Error
	prefix, noun string // in an ACL's resource, and in a sentence
}

var deniedKinds = []deniedKind{
	{kerr.TopicAuthorizationFailed, "topic", "topic"},
	{kerr.GroupAuthorizationFailed, "group", "group"},
	{kerr.TransactionalIDAuthorizationFailed, "txn", "transactional id"},
	{kerr.ClusterAuthorizationFailed, "cluster", "the cluster"},
}

// Need is the permission that an operation takes. Kafka's error names only the type of the resource.
type Need struct {
	operation, resourceType string
	names                   []string
}

var (
	ToDescribe, ToDescribeConfigs = Need{operation: "describe"}, Need{operation: "describe-configs"}
	ToAlter, ToAlterConfigs       = Need{operation: "alter"}, Need{operation: "alter-configs"}
	ToRead, ToWrite               = Need{operation: "read"}, Need{operation: "write"}
	ToCreate, ToDelete            = Need{operation: "create"}, Need{operation: "delete"}
)

// Topic, Group and Txn name the resources. Cannot appends the names to its operation.
func (n Need) Topic(names ...string) Need { return Need{n.operation, "topic", names} }
func (n Need) Group(names ...string) Need { return Need{n.operation, "group", names} }
func (n Need) Txn(names ...string) Need   { return Need{n.operation, "txn", names} }

// denial explains a missing permission. It is nil for any other error.
func (n Need) denial(code *kerr.Error) *BrokerError {
	at := slices.IndexFunc(deniedKinds, func(k deniedKind) bool { return k.code == code })
	if at < 0 {
		return nil
	}
	if deniedKinds[at].prefix != n.resourceType {
		n.names = nil
	}
	return deniedKinds[at].explain(n.operation, n.names)
}

// AnyPrincipal stands for the caller in the command that a refusal suggests.
const AnyPrincipal = "PRINCIPAL"

// Principal returns a user's name as `ottla acl` takes it, or AnyPrincipal if that would allow everybody.
func Principal(user string) string {
	if user == "" || user == acl.Wildcard || user == protocol.Anonymous.Name {
		return AnyPrincipal
	}
	if strings.Contains(user, ":") || strings.HasPrefix(user, "-") {
		return "User:" + user
	}
	return user
}

// NamePrincipal fills in AnyPrincipal in the commands that a message suggests.
func NamePrincipal(message, user string) string {
	const allow = "ottla acl allow "
	return strings.ReplaceAll(message, allow+AnyPrincipal+" ", allow+ShellName(Principal(user))+" ")
}

func (k deniedKind) explain(operations string, names []string) *BrokerError {
	subject := k.noun + " " + protocol.Printable(strings.Join(names, " or "))
	allow := remedy.Allow.On(AnyPrincipal, operations)
	for _, name := range names {
		if strings.Contains(name, "*") { // "ottla acl" would read it as a pattern, and allow more
			name = "NAME"
		}
		allow.Args = append(allow.Args, k.prefix+"/"+name)
	}
	if k.prefix == "cluster" {
		subject, allow.Args = k.noun, []string{operations, k.prefix}
	} else if len(names) == 0 {
		subject, allow.Args = "a "+k.noun+" that the broker does not name", []string{operations, k.prefix + "/NAME"}
	}
	text := fmt.Sprintf("no ACL allows you that on %s, or one denies it; an administrator can %s", subject, allow)
	if k.prefix == "cluster" && slices.Contains(strings.Split(operations, ","), "alter") {
		text += ", which also lets you change all ACLs and users"
	}
	return &BrokerError{Code: k.code, Text: text, Allow: &allow}
}

// Needs explains err if it is a missing permission on a type of resource (topic, group, txn or cluster):
// the caller needs the comma-separated operations on the named resources. This replaces the advice of
// Cannot, which knows only one request. Needs returns any other error unchanged.
func Needs(err error, operations, resourceType string, names ...string) error {
	for _, kind := range deniedKinds {
		if kind.prefix == resourceType && errors.Is(err, kind.code) {
			return explainDenial(err, kind.explain(operations, names))
		}
	}
	return err
}

// NeedsWrite is Needs for a producer. A broker refuses a producer id in the name of the cluster if the
// caller may write to no topic.
func NeedsWrite(err error, topic string) error {
	if errors.Is(err, kerr.ClusterAuthorizationFailed) {
		denial := ToWrite.Topic(topic).denial(kerr.TopicAuthorizationFailed)
		denial.Code = kerr.ClusterAuthorizationFailed
		return explainDenial(err, denial)
	}
	return Needs(err, "write", "topic", topic)
}

func explainDenial(err error, explained *BrokerError) error {
	old := explained.Code.Error()
	if known, ok := errors.AsType[*BrokerError](err); ok && known.isFinal {
		return err
	} else if ok && known.Code == explained.Code {
		old = known.Error()
	}
	return &rewordedError{strings.ReplaceAll(err.Error(), old, explained.Error()), errors.Join(explained, err)}
}
