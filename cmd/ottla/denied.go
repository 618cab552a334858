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
	"cluster dismiss":      "alter,alter-configs",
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
		err = admin.CommandNeeds(err, operations, "cluster")
	}
	switch path {
	case "consume":
		err = admin.CommandNeeds(err, "read", "topic", args[0])
		err = admin.CommandNeeds(err, "read", "group", cmp.Or(c.Flag("group").Value.String(), args[0]))
	case "group reset-offsets", "group skip":
		err = admin.CommandNeeds(err, "read", "group", args[0])
	case "group describe", "group explain":
		err = admin.CommandNeeds(err, "describe", "group", args...)
	case "queue create":
		err = admin.CommandNeeds(err, "read,alter-configs", "group", args[0])
	case "topic accept-loss":
		err = admin.CommandNeeds(err, "describe", "topic", args[0])
	}
	return namePrincipal(err, settings)
}

// namePrincipal puts the caller's name into the ACL commands that err suggests.
// It may read the key store again, so it is called only for a command that has failed.
func namePrincipal(err error, settings login.Settings) error {
	subject := settings.Subject() // of a certificate, which the broker may map to another name
	if subject == "" && settings.Delegated {
		return err // a token's id is not the name of its owner
	}
	text := admin.NamePrincipal(err.Error(), cmp.Or(subject, settings.User))
	if text == err.Error() {
		return err
	}
	if subject != "" {
		text += "; the principal is your certificate's subject, unless the listener asks for no certificate or " +
			"ssl.principal.mapping.rules changes it"
	}
	return admin.Reword(text, err)
}
