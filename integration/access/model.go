// Package access tests authorization against a naive model of Kafka's ACL rules. Its matrix sends a
// request of every API key as users with every combination of resource type and operation. The tests
// here run the matrix against ottla, and package clients runs it against Apache Kafka too, which
// checks the model and the cases themselves.
//
// A new API key or version needs a case in cases.go, or the matrix fails.
package access

import (
	"net"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ACL is one rule, as a client sends it.
type ACL = kmsg.CreateACLsRequestCreation

// Short names for the resource types and operations.
const (
	topic   = kmsg.ACLResourceTypeTopic
	group   = kmsg.ACLResourceTypeGroup
	cluster = kmsg.ACLResourceTypeCluster
	txn     = kmsg.ACLResourceTypeTransactionalId
	token   = kmsg.ACLResourceTypeDelegationToken
	user    = kmsg.ACLResourceTypeUser

	all             = kmsg.ACLOperationAll
	read            = kmsg.ACLOperationRead
	write           = kmsg.ACLOperationWrite
	create          = kmsg.ACLOperationCreate
	remove          = kmsg.ACLOperationDelete
	alter           = kmsg.ACLOperationAlter
	describe        = kmsg.ACLOperationDescribe
	clusterAction   = kmsg.ACLOperationClusterAction
	describeConfigs = kmsg.ACLOperationDescribeConfigs
	alterConfigs    = kmsg.ACLOperationAlterConfigs
	idempotentWrite = kmsg.ACLOperationIdempotentWrite
	createTokens    = kmsg.ACLOperationCreateTokens
	describeTokens  = kmsg.ACLOperationDescribeTokens
	twoPhaseCommit  = kmsg.ACLOperation(15)

	literal  = kmsg.ACLResourcePatternTypeLiteral
	prefixed = kmsg.ACLResourcePatternTypePrefixed
	allow    = kmsg.ACLPermissionTypeAllow
	deny     = kmsg.ACLPermissionTypeDeny

	clusterName = "kafka-cluster"
)

// Model answers for one client by looking at every ACL. It shares no code with the broker.
type Model struct {
	ACLs         []ACL
	AllowIfNoACL bool
	Principal    string // "User:alice"
	Host         net.IP
	Team         string // the prefix of the team that the client owns, or empty
}

// May reports whether the client may perform op on a resource.
func (m Model) May(op kmsg.ACLOperation, of kmsg.ACLResourceType, name string) bool {
	covered, allowed := false, false
	for _, a := range m.ACLs {
		if a.ResourceType != of || !matchesName(a, name) {
			continue
		}
		covered = true
		if a.Principal != m.Principal && a.Principal != "User:*" || !matchesHost(a.Host, m.Host) {
			continue
		}
		named := a.Operation == op || a.Operation == all
		if a.PermissionType == deny && named {
			return false
		}
		allowed = allowed || a.PermissionType == allow && (named || implies(a.Operation, op))
	}
	return allowed || !covered && m.AllowIfNoACL
}

// MayAny reports whether there is a name for which May is true. It tries each pattern's name, a
// longer one, and one that no pattern has.
func (m Model) MayAny(op kmsg.ACLOperation, of kmsg.ACLResourceType) bool {
	return m.May(op, of, "\x00") || slices.ContainsFunc(m.ACLs, func(a ACL) bool {
		return m.May(op, of, a.ResourceName) || m.May(op, of, a.ResourceName+"\x00")
	})
}

func matchesName(a ACL, name string) bool {
	if a.ResourcePatternType == prefixed {
		return strings.HasPrefix(name, a.ResourceName)
	}
	return a.ResourceName == name || a.ResourceName == "*"
}

func matchesHost(pattern string, host net.IP) bool {
	if pattern == "*" {
		return true
	}
	if _, network, err := net.ParseCIDR(pattern); err == nil {
		return network.Contains(host)
	}
	return host.Equal(net.ParseIP(pattern))
}

func implies(granted, op kmsg.ACLOperation) bool {
	return op == describe && slices.Contains([]kmsg.ACLOperation{read, write, remove, alter}, granted) ||
		op == describeConfigs && granted == alterConfigs
}
