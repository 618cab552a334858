package main

import (
	"cmp"
	"strings"

	"github.com/spf13/cobra"

	"ottla/internal/admin"
	"ottla/internal/base/login"
)

// clusterOperations are the operations on the cluster that commands need, where one request does not
// tell. A command that is not listed takes the entry of its parent.
var clusterOperations = map[string]string{
	"cluster":              "alter",
	"cluster describe":     "describe",
	"cluster health":       "describe,describe-configs",
	"cluster balance":      "alter,alter-configs",
	"cluster drain":        "alter,alter-configs",
	"cluster decommission": "alter,alter-configs",
	"doctor":               "describe,describe-configs",
	"mirror alter":         "alter",
	"topic accept-loss":    "alter,describe-configs",
	"topic alter":          "alter,describe-configs",
	"user":                 "alter",
	"user key list":        "describe",
	"user list":            "describe",
}

// loginName is the name with which a command logs in. It is empty if that is not known, as with a token.
type loginName struct {
	name      string
	isSubject bool // of a certificate, which the broker may map to another name
}

// loginNameOf may read the key store again, so it is called only for a command that has failed.
func loginNameOf(settings login.Settings) loginName {
	if subject := settings.Subject(); subject != "" {
		return loginName{name: subject, isSubject: true}
	}
	if settings.Delegated {
		return loginName{}
	}
	return loginName{name: settings.User}
}

// explainDenial makes a missing permission name the resource, and the ACL that the whole command needs
// on it.
func explainDenial(c *cobra.Command, settings login.Settings, err error) error {
	if err == nil {
		return nil
	}
	path, args := strings.TrimPrefix(c.CommandPath(), "ottla "), c.Flags().Args()
	parent, _, _ := strings.Cut(path, " ")
	operations := cmp.Or(clusterOperations[path], clusterOperations[parent])
	if path == "cluster balance" && c.Flag("dry-run").Value.String() == "true" {
		operations = "describe,describe-configs"
	}
	if operations != "" {
		err = admin.Needs(err, operations, "cluster")
	}
	switch path {
	case "produce":
		err = admin.NeedsWrite(err, args[0])
	case "consume":
		err = admin.Needs(err, "read", "topic", args[0])
		err = admin.Needs(err, "read", "group", cmp.Or(c.Flag("group").Value.String(), args[0]))
	case "group reset-offsets":
		err = admin.Needs(err, "read", "group", args[0])
	case "group describe", "group explain":
		err = admin.Needs(err, "describe", "group", args...)
	case "queue create":
		err = admin.Needs(err, "read,alter-configs", "group", args[0])
	case "topic accept-loss":
		err = admin.Needs(err, "describe", "topic", args[0])
	}
	user := loginNameOf(settings)
	if admin.NamePrincipal(err.Error(), user.name) == err.Error() {
		return err
	}
	return &personalError{err, user}
}

// personalError puts a user's name into the command that its cause suggests.
type personalError struct {
	cause error
	user  loginName
}

func (e *personalError) Unwrap() error { return e.cause }

func (e *personalError) Error() string {
	text := admin.NamePrincipal(e.cause.Error(), e.user.name)
	if e.user.isSubject {
		text += "; the principal is your certificate's subject, unless the listener asks for no certificate or " +
			"ssl.principal.mapping.rules changes it"
	}
	return text
}
