package accessadmin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/record"
	"ottla/internal/admin"
	"ottla/internal/base/lazy"
	"ottla/protocol"
	"ottla/protocol/acl"
)

// Like Kafka, the broker stores any well-formed ACL. The checks in this file find those that would
// not do what their author means, before the command line or the console adds them.

// aclOperations are the operations that requests check on each type of resource.
var aclOperations = map[kmsg.ACLResourceType]string{
	kmsg.ACLResourceTypeTopic: "read, write, create, delete, alter, describe, describe-configs, alter-configs",
	kmsg.ACLResourceTypeGroup: "read, delete, describe, describe-configs, alter-configs",
	kmsg.ACLResourceTypeCluster: "create, delete, alter, describe, describe-configs, alter-configs, " +
		"cluster-action, idempotent-write",
	kmsg.ACLResourceTypeTransactionalId: "write, describe, two-phase-commit",
	kmsg.ACLResourceTypeDelegationToken: "describe",
	kmsg.ACLResourceTypeUser:            "create-tokens, describe-tokens",
}

func operationApplies(op kmsg.ACLOperation, to kmsg.ACLResourceType) bool {
	return op == kmsg.ACLOperationAll || slices.Contains(strings.Split(aclOperations[to], ", "), Keyword(op))
}

// allowsDescribe reports whether an ACL implies the permission to describe its resource.
func allowsDescribe(a ACL) bool {
	return a.PermissionType == kmsg.ACLPermissionTypeAllow &&
		operationApplies(kmsg.ACLOperationDescribe, a.ResourceType) && slices.Contains([]kmsg.ACLOperation{
		kmsg.ACLOperationRead, kmsg.ACLOperationWrite, kmsg.ACLOperationDelete, kmsg.ACLOperationAlter,
	}, a.Operation)
}

var topicCharacters = lazy.Regexp(`^([a-zA-Z0-9._-]{1,249}|\*)$`)

// CheckPrincipal returns an error if no client of any Kafka cluster has the principal.
func CheckPrincipal(principal string) error {
	kind, name, _ := strings.Cut(principal, ":")
	isUser := func(s string) bool { return strings.EqualFold(strings.TrimSpace(s), "User") }
	inner, innerName, nested := strings.Cut(name, ":")
	var remedy string
	switch {
	case name == "":
		remedy = "name a user, or User:* for everybody"
	case isUser(kind) && nested && isUser(inner):
		remedy = "write User:" + innerName
	case isUser(kind) && (kind != "User" || name != strings.TrimSpace(name)):
		remedy = "write User:" + strings.TrimSpace(name) + ", in this case and without blanks"
	default:
		return nil
	}
	return fmt.Errorf("the principal %q matches no client: %s", principal, protocol.Printable(remedy))
}

// CheckACL returns an error if an ACL's principal, host or resource name can match no request.
func CheckACL(a ACL) error {
	switch {
	case a.Host != acl.Wildcard && !acl.HostRange(a.Host).IsValid():
		return fmt.Errorf("the host %q matches no client: give one IP address without a port, a CIDR range such as "+
			"10.0.0.0/8, or *; host names are not resolved", a.Host)
	case a.ResourceType == kmsg.ACLResourceTypeTopic && !topicCharacters().MatchString(a.ResourceName):
		return fmt.Errorf("the resource %q matches no topic: a topic's name has up to 249 letters, digits, '.', '_' "+
			"and '-'; give each topic as a resource of its own", ACLResource(a))
	case a.ResourceType == kmsg.ACLResourceTypeUser && a.ResourceName != acl.Wildcard &&
		!strings.HasPrefix(a.ResourceName, "User:") &&
		(a.ResourcePatternType == kmsg.ACLResourcePatternTypeLiteral || !strings.HasPrefix("User:", a.ResourceName)):
		return fmt.Errorf("the resource %q matches no user: write user/User:NAME", ACLResource(a))
	}
	return CheckPrincipal(a.Principal)
}

var (
	// A certificate's principal is its subject in the form of RFC 2253.
	looseSubject = lazy.Regexp(`(^|,)(cn|ou|o|dc|c|l|st|uid)=|[^\\], +\w+ *=|^\w+ +=|^/\w+=`)
	userPrefix   = lazy.Regexp(`(?i)^user[=/]`)
)

// userNameWarning says why a user's name is probably not what its author means, or is empty.
func userNameWarning(name string) string {
	var why string
	switch {
	case name != acl.Wildcard && strings.Contains(name, "*"):
		why = "a user's name is not a pattern"
	case strings.ContainsAny(name, ",;") && !strings.Contains(name, "="):
		why = "it is not a list, so name one user at a time"
	case strings.EqualFold(name, protocol.Anonymous.Name) && name != protocol.Anonymous.Name:
		why = "clients that have not logged in are ANONYMOUS, in capitals"
	case userPrefix().MatchString(name):
		why = "give the name alone"
	case looseSubject().MatchString(name):
		why = "a certificate's subject is written as CN=a,O=b, with keys in capitals and no blanks around them"
	default:
		return ""
	}
	return fmt.Sprintf("%q matches only a user with exactly this name: %s", name, why)
}

// resourceNameWarning says why a resource's name is probably not what its author means, or is empty.
func resourceNameWarning(a ACL) string {
	switch {
	case a.ResourceName == "." && a.ResourcePatternType == kmsg.ACLResourcePatternTypePrefixed:
		return fmt.Sprintf("%q matches only names that begin with a dot: * alone is every name", ACLResource(a))
	case a.ResourceType != kmsg.ACLResourceTypeUser && strings.Contains(a.ResourceName, ","):
		return fmt.Sprintf("%q is one name with a comma: give each name as a resource of its own", ACLResource(a))
	}
	return ""
}

// CheckNewACLs examines the result of one call of ParseACLs. It returns an error if none of them has
// an effect, and else warnings about those that may not do what their author means.
func CheckNewACLs(acls []ACL) (warnings []string, _ error) {
	effective := false
	for _, a := range acls {
		if err := CheckACL(a); err != nil {
			if !slices.Contains(warnings, err.Error()) {
				warnings = append(warnings, err.Error())
			}
			continue
		}
		if warning := resourceNameWarning(a); warning != "" && !slices.Contains(warnings, warning) {
			warnings = append(warnings, warning)
		}
		applies := operationApplies(a.Operation, a.ResourceType)
		if effective = effective || applies || allowsDescribe(a); applies {
			continue
		}
		warning := fmt.Sprintf("the operation %s does not apply to %s, whose operations are %s",
			Keyword(a.Operation), protocol.Printable(ACLResource(a)), aclOperations[a.ResourceType])
		if a.ResourceType == kmsg.ACLResourceTypeCluster {
			warning += "; all topics are topic/*"
		}
		warnings = append(warnings, warning)
	}
	if !effective {
		return nil, errors.New(strings.Join(warnings, "; "))
	}
	if name, isUser := strings.CutPrefix(acls[0].Principal, "User:"); isUser && userNameWarning(name) != "" {
		warnings = append(warnings, userNameWarning(name))
	}
	return warnings, nil
}

// CheckPrincipalType examines a type other than User and Group, unless the cluster is not ottla: Apache
// Kafka can have a plug-in that gives its clients other types. It refuses a denial, which would protect nothing.
// An ACL that allows gets a warning, because it still takes its resource out of
// allow.everyone.if.no.acl.found.
func CheckPrincipalType(ctx context.Context, cl *kgo.Client, a ACL) (warnings []string, _ error) {
	if strings.HasPrefix(a.Principal, "User:") {
		return nil, nil
	}
	if strings.HasPrefix(a.Principal, protocol.GroupType+":") && a.Principal != protocol.GroupType+":*" {
		if predates, err := admin.PredatesLevel(ctx, cl, record.LevelOfTeams); err != nil || !predates {
			return nil, err
		}
		return nil, errors.New("groups have no members until all nodes are upgraded and you run `ottla cluster finalize`")
	}
	features, err := admin.DescribeFeatures(ctx, cl)
	if err != nil || !slices.ContainsFunc(features, func(f admin.Feature) bool { return f.Name == record.Feature }) {
		return nil, err
	}
	err = fmt.Errorf("the principal %q matches no client: write Group:NAME, User:NAME (also "+
		"if the name has a colon), or User:* for everybody", a.Principal)
	if a.PermissionType == kmsg.ACLPermissionTypeDeny {
		return nil, err
	}
	return []string{err.Error()}, nil
}

// HintTimeout bounds the requests that only serve a warning.
const HintTimeout = 3 * time.Second

// ACLConflicts returns warnings about new ACLs of one principal and permission that the cluster's
// denials or user names make ineffective. It skips what the caller cannot read.
func ACLConflicts(ctx context.Context, cl *kgo.Client, acls []ACL) (warnings []string) {
	if len(acls) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, HintTimeout)
	defer cancel()
	principal := acls[0].Principal
	if acls[0].PermissionType == kmsg.ACLPermissionTypeAllow {
		warnings = overridingDenials(ctx, cl, acls)
	}
	if users, err := ListUsers(ctx, cl); err == nil {
		name := strings.TrimPrefix(principal, "User:")
		same := func(u *User) bool { return u.Name == name }
		alike := func(u *User) bool { return strings.EqualFold(u.Name, name) }
		if similar := slices.IndexFunc(users, alike); similar >= 0 && !slices.ContainsFunc(users, same) {
			warnings = append(warnings, fmt.Sprintf("%q does not match the user %q: names are case-sensitive",
				name, users[similar].Name))
		}
	}
	return warnings
}

func overridingDenials(ctx context.Context, cl *kgo.Client, allowed []ACL) (warnings []string) {
	denials, err := ListACLs(ctx, cl, &kmsg.DescribeACLsRequest{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeDeny,
	})
	if err != nil {
		return nil
	}
	for _, a := range allowed {
		if at := slices.IndexFunc(denials, func(d ACL) bool { return covers(d, a) }); at >= 0 {
			warnings = append(warnings, protocol.Printable(fmt.Sprintf("%s on %s stays denied by %s",
				Keyword(a.Operation), ACLResource(a), DescribeACL(denials[at]))))
		}
	}
	return warnings
}

// covers reports whether wide matches every request that narrow matches.
func covers(wide, narrow ACL) bool {
	name := wide.ResourceName == acl.Wildcard ||
		wide.ResourceName == narrow.ResourceName && wide.ResourcePatternType == narrow.ResourcePatternType
	if wide.ResourcePatternType == kmsg.ACLResourcePatternTypePrefixed {
		name = strings.HasPrefix(narrow.ResourceName, wide.ResourceName)
	}
	return name && wide.ResourceType == narrow.ResourceType &&
		(wide.Principal == narrow.Principal || wide.Principal == "User:*") &&
		(wide.Operation == narrow.Operation || wide.Operation == kmsg.ACLOperationAll) &&
		(wide.Host == narrow.Host || wide.Host == acl.Wildcard)
}
