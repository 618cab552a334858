//go:build browser

package browser

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

func TestUsersAreCreatedChangedAndDeleted(t *testing.T) {
	t.Parallel()
	eachCluster(t, func(t *testing.T, c *cluster) {
		const user = "carol " + markup
		b := c.visit(t)
		b.open("/console/users")
		b.press("Create user")
		b.fill("name", user)
		b.press("Create user")
		b.see("Created user " + user)
		b.screenshot("user-created")
		generated := b.text("#password")
		if c.secured {
			c.newTab(t, 2).logIn(user, generated)
		}
		b.open("/console/users/new")
		b.fill("name", user, "password", "typed-secret")
		b.press("Create user")
		b.see("it exists")
		b.seeNo("typed-secret")

		c.run(t, "user", "key", user)
		b.open("/console/users", "q", "carol")
		b.see(user + " SCRAM-SHA-256 SCRAM-SHA-512 1")
		b.seeNo(generated)
		b.screenshot("users-filled")
		b.press("Change password")
		b.fill("password", "typed-secret")
		b.press("Change password")
		b.see("Changed the password of " + user)
		if c.secured {
			c.newTab(t, 2).logIn(user, "typed-secret")
		}
		b.search("carol")
		b.press("Delete")
		b.confirm()
		if b.see("Deleted user " + user); strings.Contains(c.run(t, "user", "list"), "carol") {
			t.Error("the user still exists")
		}
	})
}

func TestACLsAreAddedFilteredAndDeleted(t *testing.T) {
	t.Parallel()
	b := secured.visit(t)
	b.open("/console/acls")
	b.press("Add ACLs")
	b.fill("principal", "dave", "type", "group", "name", markup+"*")
	b.press("Add ACLs")
	b.see("Choose at least one operation")
	b.fill("operation", "read,describe")
	b.press("Add ACLs")
	b.see("Added 2 ACLs", "User:dave allow read group/"+markup+"* *", "1–2 of 2")
	b.press("Add ACLs")
	b.fill("permission", "deny", "type", "cluster", "operation", "alter", "host", "127.0.0.1")
	b.press("Add ACLs")
	b.confirm()
	b.see("User:dave deny alter cluster 127.0.0.1", "1–3 of 3")
	b.screenshot("acls-filled")
	b.fill("resource", "group/"+markup+"-1")
	b.press("Filter")
	b.see("1–2 of 2")
	b.pressInRow("describe", "Delete")
	b.confirm()
	b.see("Deleted the ACL")
	listed := secured.run(t, "acl", "list", "--principal", "dave")
	if strings.Contains(listed, "describe") || !strings.Contains(listed, "read") || !strings.Contains(listed, "alter") {
		t.Errorf("after deleting one of three ACLs:\n%s", listed)
	}
}

// post submits an empty form that the page does not offer.
func (b *tab) post(target string) {
	b.t.Helper()
	b.load(script[struct{}](`target => {
		const form = Object.assign(document.createElement("form"), {method: "post", action: target});
		document.body.appendChild(form).submit();
	}`, target))
}

func TestACLPagesSayThatThereIsNoAuthorizer(t *testing.T) {
	t.Parallel()
	b := open.visit(t)
	b.open("/console/acls")
	b.see("The cluster has no authorizer")
	b.screenshot("acls-no-authorizer")
	b.open("/console/acls/new")
	b.fill("principal", "dave", "name", "*", "operation", "read")
	b.press("Add ACLs")
	b.see("the cluster has no authorizer")
	const acl = "/console/acl/delete?principal=User:a&permission=ALLOW&type=TOPIC&name=a&pattern=LITERAL&host=*"
	b.post(acl + "&operation=ANY")
	b.see("does not name one ACL")
	b.post(acl + "&operation=READ")
	b.confirm()
	b.see("the cluster has no authorizer")
}

func TestQuotasAreAddedChangedAndDeleted(t *testing.T) {
	t.Parallel()
	eachCluster(t, func(t *testing.T, c *cluster) {
		const client = "hog " + markup
		b := c.visit(t)
		b.open("/console/quotas")
		b.press("Add quota")
		b.fill("client-id", client, "producer_byte_rate", "fast")
		b.press("Save")
		b.see("the quota applies to something else")
		b.fill("entity", "user+client-id")
		b.press("Save")
		b.see("Produce must be a number")
		b.fill("producer_byte_rate", "1048576", "request_percentage", "50")
		b.press("Save")
		b.see("user default client-id " + client + " 1 MiB/s – 50 % – –")
		b.screenshot("quotas-filled")
		b.pressInRow("hog", "Edit")
		b.fill("producer_byte_rate", "", "consumer_byte_rate", "2048")
		b.press("Save")
		b.see(client + " – 2 KiB/s 50 % – –")
		b.pressInRow("hog", "Delete")
		b.confirm()
		if b.see("Deleted the quotas"); strings.Contains(c.run(t, "quota", "list"), "hog") {
			t.Error("the quota still exists")
		}
	})
}

func TestATeamShowsItsOwnersTopicsAndRules(t *testing.T) {
	t.Parallel()
	secured.run(t, "team", "create", "finance", "--prefix", "fin.", "--owner", "User:owner "+markup, "--rule", "partitions<=4")
	secured.run(t, "topic", "create", "fin.invoices", "--partitions", "2")
	b := secured.visit(t)
	b.open("/console/teams")
	b.see("finance fin. User:owner " + markup + " 1 2 of 1,000")
	b.click(`a[href="/console/team?name=finance"]`)
	b.see("fin.invoices")
	b.see("partitions<=4 (team finance)")
}

func TestAClusterWithoutTeamsShowsHowToCreateOne(t *testing.T) {
	t.Parallel()
	b := open.visit(t)
	b.open("/console/teams")
	b.see("ottla team create")
	b.open("/console/team?name=finance")
	b.see("Team finance does not exist")
}

func TestClusterPagesAndActionsAreDeniedWithoutACLs(t *testing.T) {
	t.Parallel()
	b := secured.visitAs(t, "nobody-special")
	denied := func(what string) {
		t.Helper()
		if b.see("Permission denied"); b.status != http.StatusForbidden {
			t.Errorf("%s answers %d", what, b.status)
		}
	}
	for _, path := range []string{"nodes", "node?id=1", "reassignments", "balance", "users", "acls", "quotas"} {
		b.open("/console/" + path)
		denied(path)
	}
	for _, action := range []string{
		"node/drain?id=2", "node/undo?id=2", "reassignment/cancel?topic=a&partition=0", "user/delete?name=admin",
		"user/password?name=admin", "group/delete?name=a", "transaction/abort?id=a",
	} {
		if b.post("/console/" + action); b.has("#confirm") {
			b.confirm()
		}
		denied(action)
	}
}

func TestAReadOnlyConsoleOffersNoActionOnTheClusterPages(t *testing.T) {
	t.Parallel()
	eachCluster(t, func(t *testing.T, c *cluster) {
		c.run(t, "queue", "create", "watched", "-p", "1")
		c.run(t, "quota", "set", "user=watched", "producer_byte_rate=1000000")
		c.createUser(t, "watched")
		b := c.visitNode(t, readOnlyNode)
		for _, path := range []string{
			"queues", "queue?name=watched", "queue/configs?name=watched", "group/reset?name=watched&to=end", "node?id=1",
			"balance", "users", "acls", "quotas",
		} {
			b.open("/console/" + path)
			eventually(t, func() error { // the node may not know of the queue yet
				if b.status != http.StatusOK {
					b.reload()
					return fmt.Errorf("%s: %s", path, b.text("main"))
				}
				return nil
			})
			if offered := b.text("main form[method=post] button, main a.primary"); offered != "" {
				t.Errorf("%s offers: %s", path, offered)
			}
		}
		b.post("/console/user/delete?name=watched")
		b.see("The console is read-only")
	})
}
