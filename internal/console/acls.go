package console

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin/accessadmin"
	"ottla/protocol"
)

func aclRoutes() []route {
	return []route{
		get("/console/acls", listACLs),
		get("/console/acls/new", showNewACL),
		post("/console/acls/new", addACLs, showNewACL),
		post("/console/acl/delete", deleteACL, nil),
	}
}

type aclRow struct {
	Principal, Permission, Operation, Resource, Host string
	Delete                                           string // URL
	Ineffective                                      error  // why the ACL matches nothing
}

func listACLs(r *request) error {
	var data struct {
		listing[aclRow]
		NoAuthorizer bool
	}
	var acls []accessadmin.ACL
	filter, err := accessadmin.ParseACLFilter(r.arg("principal"), strings.TrimSpace(r.arg("resource")))
	if err != nil {
		r.problem = describeError(badInput("%v.", err))
	} else if acls, err = accessadmin.ListACLs(r.ctx, r.client, filter); errors.Is(err, kerr.SecurityDisabled) {
		data.NoAuthorizer = true
	} else if err != nil {
		return err
	}
	found := slices.DeleteFunc(acls, func(a accessadmin.ACL) bool {
		return !r.matches(a.Principal + " " + accessadmin.ACLResource(a))
	})
	accessadmin.SortACLs(found)
	found, data.Pager = paginate(r, sorted(r, found, aclColumns()))
	for _, a := range found {
		data.Rows = append(data.Rows, aclRow{
			a.Principal, accessadmin.Keyword(a.PermissionType), accessadmin.Keyword(a.Operation), accessadmin.ACLResource(a), a.Host,
			link("/console/acl/delete", "principal", a.Principal, "permission", a.PermissionType, "operation", a.Operation,
				"type", a.ResourceType, "name", a.ResourceName, "pattern", a.ResourcePatternType, "host", a.Host),
			accessadmin.CheckACL(a),
		})
	}
	return r.render(page{Template: "acls", Section: "acls", Title: "ACLs", Data: data})
}

func showNewACL(r *request) error {
	return r.render(page{Template: "acl_new", Section: "acls", Title: "Add ACLs",
		Crumbs: []crumb{{"ACLs", "/console/acls"}}, Data: r.checked("operation")})
}

// checked returns the values of the checked boxes with a name.
func (r *request) checked(name string) map[string]bool {
	values := map[string]bool{}
	for _, value := range r.http.PostForm[name] {
		values[value] = true
	}
	return values
}

func addACLs(r *request) error {
	principal, operations := strings.TrimSpace(r.field("principal")), r.http.PostForm["operation"]
	resource, name := r.field("type"), strings.TrimSpace(r.field("name"))
	permission, known := map[string]kmsg.ACLPermissionType{
		"allow": kmsg.ACLPermissionTypeAllow, "deny": kmsg.ACLPermissionTypeDeny,
	}[r.field("permission")]
	switch {
	case principal == "" || !known:
		return badInput("Name the principal, and choose to allow or to deny.")
	case len(operations) == 0:
		return badInput("Choose at least one operation.")
	case resource != "cluster" && name == "":
		return badInput("Name the resource, or write * for all.")
	case resource == "cluster" && name != "" && name != "*" && name != "kafka-cluster":
		return badInput("The cluster has no name. Clear the name, or choose another resource type.")
	case resource != "cluster":
		resource += "/" + name
	}
	host := cmp.Or(strings.TrimSpace(r.field("host")), "*")
	acls, err := accessadmin.ParseACLs(principal, strings.Join(operations, ","), []string{resource}, host, permission)
	if err != nil {
		return badInput("%v.", err)
	}
	warnings, err := accessadmin.CheckNewACLs(acls)
	if err != nil {
		return badInput("%s.", asSentence(err.Error()))
	}
	ofType, err := accessadmin.CheckPrincipalType(r.ctx, r.client, acls[0])
	if err != nil {
		return refusal(err)
	}
	if permission == kmsg.ACLPermissionTypeDeny {
		question := confirmation{Section: "acls", Title: "Deny these operations?", Button: "Deny", Cancel: "/console/acls",
			Text: "A denial overrides every ACL that allows, at once, also on open connections."}
		for _, a := range acls {
			question.Details = append(question.Details, protocol.Printable(accessadmin.DescribeACL(a)))
		}
		if err := r.confirm(question); err != nil {
			return err
		}
	}
	_, ofBroker, err := accessadmin.AddACLs(r.ctx, r.client, acls)
	if err != nil {
		return err
	}
	warnings = slices.Concat(warnings, ofType, ofBroker, accessadmin.ACLConflicts(r.ctx, r.client, acls))
	return r.done(link("/console/acls", "principal", acls[0].Principal), "Added %s.%s",
		plural(int64(len(acls)), "ACL"), warningText(warnings))
}

// warningText continues the notice of an action.
func warningText(warnings []string) string {
	if len(warnings) == 0 {
		return ""
	}
	return " Warning: " + strings.Join(warnings, "; ") + "."
}

// aclArg returns the ACL that the query names. It refuses the wildcards of a filter, such as ANY.
func (r *request) aclArg() (accessadmin.ACL, error) {
	a := accessadmin.ACL{Principal: r.arg("principal"), ResourceName: r.arg("name"), Host: r.arg("host")}
	var errs [4]error
	a.PermissionType, errs[0] = kmsg.ParseACLPermissionType(r.arg("permission"))
	a.Operation, errs[1] = kmsg.ParseACLOperation(r.arg("operation"))
	a.ResourceType, errs[2] = kmsg.ParseACLResourceType(r.arg("type"))
	a.ResourcePatternType, errs[3] = kmsg.ParseACLResourcePatternType(r.arg("pattern"))
	if errors.Join(errs[:]...) != nil || a.PermissionType <= kmsg.ACLPermissionTypeAny ||
		a.Operation <= kmsg.ACLOperationAny || a.ResourceType <= kmsg.ACLResourceTypeAny ||
		a.ResourcePatternType <= kmsg.ACLResourcePatternTypeMatch {
		return a, badInput("The address does not name one ACL.")
	}
	return a, nil
}

func deleteACL(r *request) error {
	a, err := r.aclArg()
	if err != nil {
		return err
	}
	err = r.confirm(confirmation{
		Section: "acls", Title: "Delete this ACL?", Button: "Delete ACL", Cancel: "/console/acls",
		Text: "Deleting " + protocol.Printable(accessadmin.DescribeACL(a)) + " applies at once, also to open connections.",
	})
	if err != nil {
		return err
	}
	if _, err := accessadmin.DeleteACLs(r.ctx, r.client, []accessadmin.ACL{a}); err != nil {
		return refusal(err)
	}
	return r.done("/console/acls", "Deleted the ACL.")
}
