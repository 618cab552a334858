package decide

import (
	"crypto/subtle"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/record"
	"ottla/internal/meta/accesskey"
	"ottla/protocol"
	"ottla/protocol/sasl"
)

const (
	maxAccessKeys       = 20_000
	maxAccessKeysOfUser = 10
)

// alterCredentials decides key 51, which changes either SCRAM credentials or access keys.
func (d *decision) alterCredentials(req *kmsg.AlterUserSCRAMCredentialsRequest) (Outcome, error) {
	change, found, err := accesskey.Read[accesskey.Change](&req.UnknownTags)
	switch {
	case !found:
		return d.alterScramCredentials(req)
	case err != nil:
		return Outcome{}, err
	case len(req.Deletions)+len(req.Upsertions) > 0:
		return Outcome{}, protocol.Errorf(kerr.InvalidRequest,
			"A request cannot change both access keys and SCRAM credentials.")
	}
	if err := d.changeAccessKeys(change); err != nil {
		return Outcome{}, err
	}
	resp := req.ResponseKind().(*kmsg.AlterUserSCRAMCredentialsResponse)
	resp.Results = []kmsg.AlterUserSCRAMCredentialsResponseResult{{User: change.User}}
	return d.outcome(resp, false)
}

func (d *decision) changeAccessKeys(c accesskey.Change) error {
	if err := RequireLevel(d.view, record.LevelOfLeases, "An access key"); err != nil {
		return err
	}
	if c.User == "" || !validUserName(c.User) {
		return protocol.Errorf(kerr.UnacceptableCredential, "A user's name must have 1 to %d bytes.", maxUserNameBytes)
	}
	if c.Delete {
		return d.deleteAccessKeys(c)
	}
	return d.createAccessKey(c)
}

func (d *decision) createAccessKey(c accesskey.Change) error {
	switch old := d.view.AccessKey(c.ID); {
	case !accesskey.ValidID(c.ID) || !accesskey.ValidSecret(c.Secret):
		return protocol.Errorf(kerr.UnacceptableCredential, "The id or the secret of the access key is malformed.")
	case c.User == protocol.Anonymous.Name: // a node with security refuses to act as this user
		return protocol.Errorf(kerr.UnacceptableCredential,
			"%s stands for clients without a login. Choose another user.", c.User)
	case old != nil && old.User == c.User && subtle.ConstantTimeCompare([]byte(old.Secret), []byte(c.Secret)) == 1:
		return nil // a retry
	case old != nil:
		return protocol.Errorf(kerr.DuplicateResource, "The access key %s exists.", c.ID)
	case d.view.AccessKeyCount() >= maxAccessKeys:
		return protocol.Errorf(kerr.PolicyViolation,
			"The cluster has the maximum of %d access keys. Delete unused ones.", maxAccessKeys)
	case len(d.view.AccessKeys(accesskey.Filter{User: c.User}.Matches)) >= maxAccessKeysOfUser:
		return protocol.Errorf(kerr.PolicyViolation,
			"The user has the maximum of %d access keys. Delete unused ones.", maxAccessKeysOfUser)
	}
	d.records = append(d.records,
		record.Of(&record.AccessKey{Id: c.ID, User: c.User, Secret: c.Secret, CreatedMs: d.now.UnixMilli()}))
	return nil
}

// deleteAccessKeys takes the deletion of all keys of a user without a password for the deletion of the user.
func (d *decision) deleteAccessKeys(c accesskey.Change) error {
	if c.ID == "" && !d.hasPassword(c.User, sasl.SHA256) && !d.hasPassword(c.User, sasl.SHA512) {
		d.retireUsers(map[string]bool{c.User: true})
		return nil
	}
	if d.removeAccessKeys(accesskey.Filter{User: c.User, ID: c.ID}.Matches) == 0 && c.ID != "" {
		return protocol.Errorf(kerr.ResourceNotFound, "The user has no such access key.")
	}
	return nil
}

func (d *decision) removeAccessKeys(matches func(user, id string) bool) (removed int) {
	keys := d.view.AccessKeys(matches)
	for _, k := range keys {
		d.records = append(d.records, record.Of(&record.AccessKeyRemoval{Id: k.ID}))
	}
	return len(keys)
}
