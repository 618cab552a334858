package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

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
	kind := deniedKinds[at]
	switch {
	case kind.prefix == cmp.Or(n.resourceType, "cluster"):
		explained := kind.explain(n.operation, n.names)
		explained.missing = n
		return explained
	case kind.prefix == "cluster" && n.resourceType == "topic" && n.operation == ToWrite.operation:
		// A broker refuses a producer id in the name of the cluster if the caller may write to no topic.
		explained := n.denial(kerr.TopicAuthorizationFailed)
		explained.Code = code
		return explained
	}
	return kind.explain(n.operation, nil)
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
	grantor := "an administrator"
	if k.prefix != "cluster" { // the broker does not tell an outsider whether the resource is a team's
		grantor += " or, in a team, an owner"
	}
	text := fmt.Sprintf("no ACL allows you that on %s, or one denies it; %s can %s", subject, grantor, allow)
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

// CommandNeeds is Needs for what a whole command usually takes. It never hides the permission that the
// failed request is known to lack, because the caller may have all the others.
func CommandNeeds(err error, operations, resourceType string, names ...string) error {
	refused, ok := errors.AsType[*BrokerError](err)
	if !ok {
		return Needs(err, operations, resourceType, names...)
	}
	missing := refused.missing
	onOtherResource := slices.ContainsFunc(missing.names, func(name string) bool { return !slices.Contains(names, name) })
	if refused.Allow == nil || onOtherResource { // without Allow, the broker has given its own reason
		return err
	}
	if missing.operation != "" && !grants(operations, missing.operation) {
		operations += "," + missing.operation
	}
	return Needs(err, operations, resourceType, names...)
}

// grants reports whether an ACL with the comma-separated operations allows the wanted one.
func grants(operations, wanted string) bool {
	implying := map[string][]string{
		"describe": {"read", "write", "delete", "alter"}, "describe-configs": {"alter-configs"},
	}
	return slices.ContainsFunc(strings.Split(operations, ","), func(operation string) bool {
		return operation == wanted || slices.Contains(implying[wanted], operation)
	})
}

// CannotProduce is Cannot for a producer that has the broker create its topic. The broker denies Create
// and Write with the same error, so CannotProduce asks whether the topic exists.
func CannotProduce(ctx context.Context, cl kmsg.Requestor, topic string, err error, message string) error {
	denied := errors.Is(err, kerr.TopicAuthorizationFailed)
	// If the lookup itself fails, the producer's own error stands.
	if denied && errors.Is(LookUpTopic(ctx, cl, topic), kerr.UnknownTopicOrPartition) {
		denial := ToCreate.Topic(topic).denial(kerr.TopicAuthorizationFailed)
		denial.Text = "the topic does not exist, and the broker has refused to create it: " + denial.Text
		err = denial
	}
	return ToWrite.Topic(topic).Cannot("produce to topic", err, message)
}

// LookUpTopic returns the broker's error for a topic, or nil. Unlike a list of topics, that tells a
// topic that does not exist from one that the caller may not describe.
func LookUpTopic(ctx context.Context, cl kmsg.Requestor, topic string) error {
	resp, err := MetadataRequest(topic).RequestWith(ctx, cl)
	if err != nil || len(resp.Topics) == 0 {
		return err
	}
	return kerr.ErrorForCode(resp.Topics[0].ErrorCode)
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
