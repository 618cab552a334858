package accessadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/meta/accesskey"
	"ottla/internal/meta/standing"
	"ottla/protocol"
	"ottla/protocol/config"
)

// ScramIterations is what Kafka's own tools choose.
const ScramIterations = 4096

// ParseMechanism reads SCRAM-SHA-256 or SCRAM-SHA-512, in any case.
func ParseMechanism(name string) (kadm.ScramMechanism, bool) {
	for _, m := range []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512} {
		if strings.EqualFold(m.String(), name) {
			return m, true
		}
	}
	return 0, false
}

// User is a name that has SCRAM passwords, access keys or both.
type User struct {
	Name       string
	Passwords  []kadm.CredInfo
	AccessKeys int
}

// ListUsers returns the users, sorted by name.
func ListUsers(ctx context.Context, cl *kgo.Client) ([]*User, error) {
	described, err := kadm.NewClient(cl).DescribeUserSCRAMs(ctx)
	if err != nil {
		return nil, admin.Cannot("list users", err, "")
	}
	users := map[string]*User{}
	for _, u := range described {
		if u.Err != nil {
			return nil, admin.Cannot("describe user "+u.User, u.Err, u.ErrMessage)
		}
		users[u.User] = &User{Name: u.User, Passwords: u.CredInfos}
	}
	keys, err := ListAccessKeys(ctx, cl, accesskey.Filter{})
	if err != nil && !errors.Is(err, errNoAccessKeys) {
		return nil, err
	}
	for _, k := range keys {
		if users[k.User] == nil {
			users[k.User] = &User{Name: k.User}
		}
		users[k.User].AccessKeys++
	}
	return slices.SortedFunc(maps.Values(users), func(a, b *User) int { return strings.Compare(a.Name, b.Name) }), nil
}

// HasAccessKeys serves a hint, so it reports false if the cluster does not tell.
func HasAccessKeys(ctx context.Context, cl *kgo.Client, name string) bool {
	ctx, cancel := context.WithTimeout(ctx, HintTimeout)
	defer cancel()
	keys, err := ListAccessKeys(ctx, cl, accesskey.Filter{User: name})
	return err == nil && len(keys) > 0 && keys[0].User == name // an empty filter matches every user
}

// Credentials returns a user's SCRAM credentials, or none if the user does not exist.
func Credentials(ctx context.Context, cl *kgo.Client, name string) ([]kadm.CredInfo, error) {
	users, err := kadm.NewClient(cl).DescribeUserSCRAMs(ctx, name)
	if err != nil {
		return nil, admin.Cannot("describe user "+name, err, "")
	}
	u := users[name]
	if errors.Is(u.Err, kerr.ResourceNotFound) {
		return nil, nil
	}
	return u.CredInfos, admin.Cannot("describe user "+name, u.Err, u.ErrMessage)
}

func errNoUser(operation, name string) error {
	return fmt.Errorf(`cannot %s %s: the user does not exist; "ottla user list" shows the users`, operation, name)
}

// CreateUser creates a user that does not exist yet. inForce reports that the password works for at
// least one mechanism, which can be so despite an error.
func CreateUser(ctx context.Context, cl *kgo.Client, name, password string,
	mechanisms []kadm.ScramMechanism) (inForce bool, _ error) {
	credentials, err := Credentials(ctx, cl, name)
	if err != nil {
		return false, err
	}
	if len(credentials) > 0 {
		return false, fmt.Errorf(`cannot create user %s: it exists; "ottla user set-password" changes its password`, name)
	}
	for _, m := range mechanisms {
		credentials = append(credentials, kadm.CredInfo{Mechanism: m, Iterations: ScramIterations})
	}
	return StorePassword(ctx, cl, name, password, credentials)
}

// SetPassword changes the password for all mechanisms of a user. inForce is as for CreateUser.
func SetPassword(ctx context.Context, cl *kgo.Client, name, password string) (inForce bool, _ error) {
	credentials, err := Credentials(ctx, cl, name)
	if err != nil {
		return false, err
	}
	if len(credentials) == 0 {
		if HasAccessKeys(ctx, cl, name) {
			return false, fmt.Errorf("cannot change the password of %s: it has only access keys; "+
				"create a user of that name to give it a password", name)
		}
		return false, errNoUser("change the password of", name)
	}
	return StorePassword(ctx, cl, name, password, credentials)
}

// StorePassword sends a request for each mechanism, because Kafka refuses one that names a user twice.
func StorePassword(ctx context.Context, cl *kgo.Client, name, password string,
	credentials []kadm.CredInfo) (inForce bool, _ error) {
	for _, info := range credentials {
		altered, err := kadm.NewClient(cl).AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{
			{User: name, Mechanism: info.Mechanism, Iterations: info.Iterations, Password: password},
		})
		operation := fmt.Sprintf("set the %s password of %s", info.Mechanism, name)
		if err := cannotAlterUser(ctx, cl, operation, name, altered, err); err != nil {
			return inForce, err
		}
		inForce = true
	}
	return inForce, nil
}

// askBeforeDeletion returns an empty answer if the broker does not know the question.
func askBeforeDeletion(ctx context.Context, cl *kgo.Client, name string) (standing.Answer, error) {
	about, err := StandingCall.Send(ctx, cl, standing.Question{User: name})
	if errors.Is(err, StandingCall.Ignored) {
		return about, nil
	}
	return about, admin.ToAlter.Cannot("delete user "+name, err, "")
}

// GrantsOf returns the Allows to delete with a user, so that a new user of the name does not get them. The warning is
// empty unless others stay. Kafka and release 1.0 name none.
func GrantsOf(ctx context.Context, cl *kgo.Client, name string) (grants []ACL, warning string, _ error) {
	about, err := askBeforeDeletion(ctx, cl, name)
	if err != nil {
		return nil, "", err
	}
	for _, a := range about.Grants {
		// Without such an ACL the caller could not delete its password, and without its password not the ACL.
		if a.Resource == protocol.ResourceCluster && about.Principal == "User:"+name && !about.SuperUser {
			return nil, "", fmt.Errorf("cannot delete user %s: you are that user, and your ACLs on the cluster would "+
				"pass to a new user of the name; ask another administrator", name)
		}
		grants = append(grants, ACL{
			ResourceType: kmsg.ACLResourceType(a.Resource), ResourceName: a.Name,
			ResourcePatternType: kmsg.ACLResourcePatternType(a.Type), Principal: a.Principal, Host: a.Host,
			Operation: kmsg.ACLOperation(a.Operation), PermissionType: kmsg.ACLPermissionTypeAllow,
		})
	}
	if about.KeepsGrants {
		warning = fmt.Sprintf("some ACLs of %s stay, and apply to a new user of that name: they are outside your teams, "+
			"a mirror copies them, or %s could open their resources to everyone", protocol.Printable(name),
			config.AllowIfNoACL)
	}
	return grants, warning, nil
}

// DeleteUser deletes the given ACLs, and then the access keys and passwords of a user. Its quotas stay. The user is
// also deleted after ErrUnconfirmed.
func DeleteUser(ctx context.Context, cl *kgo.Client, name string, grants ...ACL) error {
	credentials, err := Credentials(ctx, cl, name)
	if err != nil {
		return err
	}
	keys, err := ListAccessKeys(ctx, cl, accesskey.Filter{User: name})
	switch {
	case err != nil && !errors.Is(err, errNoAccessKeys):
		return err
	case len(keys)+len(credentials)+len(grants) == 0:
		if about, err := askBeforeDeletion(ctx, cl, name); err != nil || !about.Known {
			return cmp.Or(err, errNoUser("delete user", name))
		}
	}
	const aclsPerRequest = 200 // even the longest fit into one request
	for some := range slices.Chunk(grants, aclsPerRequest) {
		if _, err := DeleteACLs(ctx, cl, some); err != nil {
			return fmt.Errorf("user %s is not deleted: %w", name, err)
		}
	}
	if len(keys) == 0 && len(credentials) > 0 {
		return DeletePasswords(ctx, cl, name, credentials)
	}
	// The keys go first: a user who deletes itself still needs its password to ask the other brokers. For a user
	// without a password, this request makes the controller end its ownerships and memberships, even if it has no key.
	err = changeAccessKeys(ctx, cl, "delete user "+name, accesskey.Change{User: name, Delete: true})
	if err != nil && !errors.Is(err, ErrUnconfirmed) {
		return err
	}
	return cmp.Or(DeletePasswords(ctx, cl, name, credentials), err)
}

// cannotAlterUser words the outcome of a change. kadm drops the message of a denial, which tells an owner why the user
// is beyond the team, so a question about the user gets it again.
func cannotAlterUser(
	ctx context.Context, cl *kgo.Client, operation, name string, altered kadm.AlteredUserSCRAMs, err error,
) error {
	message := altered[name].ErrMessage
	if errors.As(err, new(*kadm.AuthError)) {
		_, again := StandingCall.Send(ctx, cl, standing.Question{User: name})
		if refusal, ok := errors.AsType[*admin.TaggedRefusal](again); ok {
			message = refusal.Error()
		}
	}
	return admin.ToAlter.Cannot(operation, cmp.Or(err, altered[name].Err), message)
}

// DeletePasswords deletes the given credentials of a user.
func DeletePasswords(ctx context.Context, cl *kgo.Client, name string, credentials []kadm.CredInfo) error {
	for _, info := range credentials {
		deletion := []kadm.DeleteSCRAM{{User: name, Mechanism: info.Mechanism}}
		altered, err := kadm.NewClient(cl).AlterUserSCRAMs(ctx, deletion, nil)
		operation := fmt.Sprintf("delete the %s password of %s", info.Mechanism, name)
		if err := cannotAlterUser(ctx, cl, operation, name, altered, err); err != nil {
			return err
		}
	}
	return nil
}
