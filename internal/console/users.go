package console

import (
	"crypto/rand"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/internal/admin/accessadmin"
	"ottla/protocol"
)

func userRoutes() []route {
	return []route{
		get("/console/users", listUsers),
		get("/console/users/new", showNewUser),
		post("/console/users/new", createUser, showNewUser),
		get("/console/user/password", showPasswordForm),
		post("/console/user/password", changePassword, showPasswordForm),
		post("/console/user/delete", deleteUser, nil),
	}
}

var userCrumbs = []crumb{{"Users", "/console/users"}}

func listUsers(r *request) error {
	users, err := accessadmin.ListUsers(r.ctx, r.client)
	if err != nil {
		return err
	}
	found := slices.DeleteFunc(users, func(u *accessadmin.User) bool { return !r.matches(u.Name) })
	found = sorted(r, found, userColumns())
	return r.render(page{Template: "users", Section: "users", Title: "Users", Data: paged(r, found),
		Subtitle: "The users that log in with SCRAM or with access keys."})
}

func showNewUser(r *request) error {
	return r.render(page{Template: "user_form", Section: "users", Title: "Create user", Crumbs: userCrumbs})
}

func showPasswordForm(r *request) error {
	if r.arg("name") == "" {
		return notFound("The address names no user.")
	}
	return r.render(page{Template: "user_form", Section: "users", Crumbs: userCrumbs, Data: r.arg("name"),
		Title: "Change the password of " + protocol.Printable(r.arg("name"))})
}

func createUser(r *request) error {
	name := strings.TrimSpace(r.field("name"))
	if name == "" {
		return badInput("The user needs a name.")
	}
	return r.storePassword(name, "Created user", func(password string) (bool, error) {
		return accessadmin.CreateUser(r.ctx, r.client, name, password, []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512})
	})
}

func changePassword(r *request) error {
	name := r.arg("name")
	return r.storePassword(name, "Changed the password of", func(password string) (bool, error) {
		return accessadmin.SetPassword(r.ctx, r.client, name, password)
	})
}

// storePassword stores the typed password, or a generated one. A generated password is shown in the
// response itself, so that it is never in a URL or a cookie.
func (r *request) storePassword(name, did string, store func(password string) (inForce bool, _ error)) error {
	password := r.field("password")
	generated := password == ""
	if generated {
		password = rand.Text()
	}
	inForce, err := store(password)
	message := did + " " + protocol.Printable(name)
	switch {
	case generated && inForce:
		shown := struct{ Name, Password string }{strings.Clone(name), password} // or the outcome keeps the whole form
		return r.finish(outcome{problem: r.problemOf(err),
			page: &page{Template: "user_password", Section: "users", Title: message, Crumbs: userCrumbs, Data: shown}})
	case err != nil:
		return refusal(err)
	}
	return r.done("/console/users", "%s.", message)
}

func deleteUser(r *request) error {
	name := protocol.Printable(r.arg("name"))
	grants, warning, err := accessadmin.GrantsOf(r.ctx, r.client, r.arg("name"))
	if err != nil {
		return refusal(err)
	}
	question := confirmation{
		Section: "users", Title: "Delete user " + name + "?", Button: "Delete user", Cancel: "/console/users",
		Text: "The user cannot log in any more, and its access keys, delegation tokens and Allow ACLs are deleted. " +
			"The queues that it has set up wait until they are taken over. Its Deny ACLs and quotas stay.",
	}
	if r.arg("name") == r.caller.Principal.Name {
		question.Details, question.Type = []string{"You are logged in as this user."}, name
	}
	if warning != "" {
		question.Details = append(question.Details, "Note that "+warning+".")
	}
	if err := r.confirm(question); err != nil {
		return err
	}
	switch err := accessadmin.DeleteUser(r.ctx, r.client, r.arg("name"), grants...); {
	case errors.Is(err, accessadmin.ErrUnconfirmed):
		return r.done("/console/users", "Deleted user %s. Not every broker has confirmed it yet.", name)
	case err != nil:
		return refusal(err)
	}
	return r.done("/console/users", "Deleted user %s.", name)
}
