package apply

import (
	"context"
	"fmt"
	"log/slog"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/accessadmin"
	"ottla/internal/meta/standing"
)

// reconcilePasswords sets the file's passwords for the users that still exist. It replaces only credentials whose
// salts the node knows: any other may be newer than the file, and is left to the operator.
func (f *File) reconcilePasswords(ctx context.Context, logger *slog.Logger, cl *kgo.Client, knownSalts []string) error {
	salts, err := f.readSalts(ctx, cl)
	if err != nil {
		return err
	}
	passwords := &File{layout: f.layout}
	for _, u := range f.Users {
		if salts[u.Name] != "" {
			passwords.Users = append(passwords.Users, &user{Position: u.Position, Name: u.Name, password: u.password})
		}
	}
	plan, err := NewPlan(ctx, cl, passwords, Options{})
	if err != nil {
		return err
	}
	for _, c := range plan.Changes {
		if !slices.Contains(knownSalts, salts[c.Name]) {
			return fmt.Errorf(`the password of user %q differs from the file's; correct the file's, or set it with `+
				`"ottla apply", and restart this node`, c.Name)
		}
	}
	if err := plan.Run(ctx, logChange(logger)); err != nil {
		return err
	}
	logger.Info("a node has already applied the file; compared its passwords", "changes", len(plan.Changes))
	return nil
}

// readSalts returns the salts of each user who has a password in the file, as one word. That is empty for a user who
// does not exist.
func (f *File) readSalts(ctx context.Context, cl *kgo.Client) (map[string]string, error) {
	salts := map[string]string{}
	for _, u := range f.Users {
		if u.password == "" {
			continue
		}
		for _, m := range []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512} {
			answer, err := accessadmin.StandingCall.Send(ctx, cl, standing.Question{User: u.Name, Mechanism: int8(m)})
			if err != nil {
				return nil, admin.Cannot("describe user "+u.Name, err, "")
			}
			salts[u.Name] += fmt.Sprintf("%x", answer.Salt)
		}
	}
	return salts, nil
}
