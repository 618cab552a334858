package decide

import (
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
	"ottla/protocol/sasl"
)

const (
	maxScramCredentials = 200_000
	maxUserNameBytes    = 1024
	maxSaltBytes        = 1024
)

// alterScramCredentials decides key 51. Each user is answered once. As in Kafka, a request may make
// one change per user, even if the changes are for different mechanisms.
func (d *decision) alterScramCredentials(req *kmsg.AlterUserSCRAMCredentialsRequest) (Outcome, error) {
	if err := RequireLevel(d.view, record.LevelOfSecurity, "Changing SCRAM users"); err != nil {
		return Outcome{}, err
	}
	type change struct {
		user   string
		record *record.Record
		err    error
	}
	var changes []*change
	byUser := map[string]*change{}
	add := func(user string, r *record.Record, err error) {
		switch c := byUser[user]; {
		case c == nil:
			byUser[user] = &change{user, r, err}
			changes = append(changes, byUser[user])
		case c.err == nil:
			c.err = protocol.Errorf(kerr.DuplicateResource, "A user credential cannot be altered twice in the same request")
		}
	}
	for _, deletion := range req.Deletions {
		r, err := d.deleteScramCredential(deletion.Name, deletion.Mechanism)
		add(deletion.Name, r, err)
	}
	free := maxScramCredentials - d.view.ScramCredentialCount()
	for i := range req.Upsertions {
		r, err := d.setScramCredential(&req.Upsertions[i], &free)
		add(req.Upsertions[i].Name, r, err)
	}
	resp := req.ResponseKind().(*kmsg.AlterUserSCRAMCredentialsResponse)
	deleted := map[string]bool{}
	for _, c := range changes {
		if c.err == nil {
			d.records = append(d.records, c.record)
			if d.removesLastPassword(c.record) {
				deleted[c.user] = true
			}
		}
		resp.Results = append(resp.Results, kmsg.AlterUserSCRAMCredentialsResponseResult{
			User: c.user, ErrorCode: protocol.ErrorCode(c.err), ErrorMessage: protocol.ErrorMessage(c.err),
		})
	}
	d.retireUsers(deleted)
	return d.outcome(resp, false)
}

// removesLastPassword takes a valid record that is the request's only change of its user.
func (d *decision) removesLastPassword(r *record.Record) bool {
	removal := r.GetScramCredentialRemoval()
	return removal != nil && d.hasPassword(removal.User, sasl.SHA256) != d.hasPassword(removal.User, sasl.SHA512)
}

func validUserName(name string) bool { return len(name) <= maxUserNameBytes && utf8.ValidString(name) }

func checkScramUser(name string, mechanism int8) error {
	switch {
	case name == "":
		return protocol.Errorf(kerr.UnacceptableCredential, "Username must not be empty")
	case !validUserName(name):
		return protocol.Errorf(kerr.UnacceptableCredential,
			"Username must be valid UTF-8 of at most %d bytes", maxUserNameBytes)
	case !sasl.ScramMechanism(mechanism).Valid():
		return protocol.Errorf(kerr.UnsupportedSaslMechanism, "Unknown SCRAM mechanism")
	}
	return nil
}

func (d *decision) deleteScramCredential(name string, mechanism int8) (*record.Record, error) {
	if err := checkScramUser(name, mechanism); err != nil {
		return nil, err
	}
	if d.view.ScramCredential(name, mechanism) == nil {
		return nil, protocol.Errorf(kerr.ResourceNotFound, "Attempt to delete a user credential that does not exist")
	}
	return record.Of(&record.ScramCredentialRemoval{User: name, Mechanism: int32(mechanism)}), nil
}

// setScramCredential counts a new credential against free, the number that the cluster still takes.
func (d *decision) setScramCredential(
	u *kmsg.AlterUserSCRAMCredentialsRequestUpsertion, free *int,
) (*record.Record, error) {
	if err := checkScramUser(u.Name, u.Mechanism); err != nil {
		return nil, err
	}
	switch {
	case u.Iterations < sasl.MinIterations:
		return nil, protocol.Errorf(kerr.UnacceptableCredential, "Too few iterations")
	case u.Iterations > sasl.MaxIterations:
		return nil, protocol.Errorf(kerr.UnacceptableCredential, "Too many iterations")
	case len(u.SaltedPassword) == 0:
		return nil, protocol.Errorf(kerr.UnacceptableCredential, "Salted password must not be empty")
	case len(u.Salt) > maxSaltBytes:
		return nil, protocol.Errorf(kerr.UnacceptableCredential, "Salt must have at most %d bytes", maxSaltBytes)
	}
	if d.view.ScramCredential(u.Name, u.Mechanism) == nil {
		if *free--; *free < 0 {
			return nil, protocol.Errorf(kerr.PolicyViolation,
				"The cluster has the maximum of %d SCRAM credentials. Delete unused ones.", maxScramCredentials)
		}
	}
	mechanism := sasl.ScramMechanism(u.Mechanism)
	return scramRecord(u.Name, mechanism, mechanism.Credential(u.SaltedPassword, u.Salt, int(u.Iterations))), nil
}

func scramRecord(user string, mechanism sasl.ScramMechanism, c sasl.Credential) *record.Record {
	return (&image.ScramCredential{
		User: user, Mechanism: int8(mechanism), Iterations: int32(c.Iterations),
		Salt: c.Salt, StoredKey: c.StoredKey, ServerKey: c.ServerKey,
	}).Record()
}

// InitialUsers returns the records that give a new cluster the SCRAM users in a node's properties.
// They belong in the cluster's first entry, so that they are created exactly once.
func InitialUsers(properties map[string]string) ([]*record.Record, error) {
	users, err := sasl.ParseInitialUsers(properties[sasl.InitialUsersSetting])
	var records []*record.Record
	for _, u := range users {
		records = append(records, scramRecord(u.Name, u.Mechanism, u.Credential))
	}
	return records, err
}
