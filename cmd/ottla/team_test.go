package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// does runs a command line as the user, and returns its output with single blanks.
func (u queueUser) does(line string) string {
	u.t.Helper()
	return strings.Join(strings.Fields(u.must(u.as(u.name, u.password, line)...)), " ")
}

func (u queueUser) cannot(line, want string) {
	u.t.Helper()
	u.fails(want, u.as(u.name, u.password, line)...)
}

func expectNone(t *testing.T, got string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if strings.Contains(got, part) {
			t.Errorf("unexpected %q in\n%s", part, got)
		}
	}
}

func TestTeamsAndGroupsAreListedChangedAndDeleted(t *testing.T) {
	t.Parallel()
	b := startSecuredBroker(t)
	alice, bob := newQueueUser(b, "alice"), newQueueUser(b, "bob")
	b.admin(
		"team create payments --prefix pay. --owner Group:payments --max-partitions 5 --max-bytes 2GB --rule retention.ms<=7d")
	b.admin("team create shipping --owner bob")
	b.fails("overlaps the prefix pay.", b.asAdmin("team create other --prefix pay.eu.")...)
	expectInOrder(t, b.admin("user group add payments alice User:carol"), "added 2 users to group payments")
	alice.does("topic create pay.orders -p 2")

	expectInOrder(t, b.admin("team list"), "payments pay. Group:payments 1 2 5", "2 GB",
		"shipping shipping. User:bob 0 0 1000")
	expectInOrder(t, b.admin("team list -o json"), `"max_bytes": 2000000000`, `"Group:payments"`)
	expectNone(t, bob.does("team list"), "pay")
	expectInOrder(t, alice.does("team describe payments"),
		"prefix pay.", "owners Group:payments", "partitions 2 of 5", "rule retention.ms<=604800000", "pay.orders 2")
	bob.cannot("team describe payments", "does not exist, or is not yours")
	for _, line := range []string{"team alter payments --max-partitions 9", "team delete payments", "team create mine"} {
		alice.isDenied(line)
	}

	altered := b.admin(
		"team alter payments --max-partitions 6 --max-bytes 0 --rule retention.ms<=30d --subject-prefix com.acme.")
	expectInOrder(t, altered, "subjects com.acme.", "partitions 2 of 6", "rule retention.ms<=2592000000")
	expectNone(t, altered, "604800000", "GB")
	b.fails("nothing was changed", b.asAdmin("team alter payments --remove-owner nobody")...)
	expectNone(t, b.admin("team alter payments --remove-rule retention.ms --remove-subject-prefix com.acme."),
		"retention", "acme")

	alice.does("user group add pay.readers bob")
	alice.does("acl allow Group:pay.readers read topic/pay.*")
	alice.isDenied("user group add payments bob")
	bob.isDenied("user group add pay.readers dave")
	expectInOrder(t, b.admin("user group list"), "pay.readers bob payments alice payments carol")
	expectNone(t, bob.does("user group list"), "pay")

	const all = " Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs "
	expectInOrder(t, alice.does("acl who topic/pay.orders"), "Group:pay.readers Read, Describe ACL",
		"Group:payments"+all+"owns team payments", "User:admin"+all+"super.users",
		"User:alice"+all+"owns team payments as Group:payments", "User:bob Read, Describe ACL as Group:pay.readers")
	bob.isDenied("acl who topic/pay.orders")
	alice.cannot("acl who topic/pay.*", "is a pattern")
	alice.cannot("user group remove pay.readers bobby", "nothing was changed")
	alice.does("user group remove pay.readers bob")
	expectNone(t, alice.does("acl who topic/pay.orders"), "User:bob")

	expectInOrder(t, b.admin("team delete payments"), "deleted team payments, and kept its 1 topic")
	expectNone(t, b.admin("team list"), "payments")
	expectInOrder(t, b.admin("topic list"), "pay.orders")
	alice.isDenied("topic create pay.more")
}

const fileOfTeams = `
teams:
  - name: payments
    prefix: pay.
    subject-prefixes: com.acme.
    owners: [Group:payments, both]
    max-partitions: 50
    max-bytes: 1GB
    produce-rate: 10MB
    fetch-rate: 20MB
    rules: [retention.ms<=7d]
  - {name: shipping, prefix: ship., owners: both}
`

// fileWith has one entry of each kind for each name. An ACL of the user NAME allows it the topic NAME.
func fileWith(names ...string) string {
	var text strings.Builder
	for _, section := range [][2]string{
		{"topics", "{name: NAME, partitions: 1}"},
		{"queues", "{name: NAME-jobs}"},
		{"users", "{name: NAME, password-file: first, mechanisms: SCRAM-SHA-512}"},
		{"user-groups", "{name: NAME, members: NAME}"},
		{"acls", "{principal: NAME, allow: read, resources: topic/NAME}"},
		{"schemas", `{subject: NAME-value, versions: [schema: '"int"']}`},
	} {
		text.WriteString(section[0] + ":\n")
		for _, name := range names {
			text.WriteString("  - " + strings.ReplaceAll(section[1], "NAME", name) + "\n")
		}
	}
	return text.String() + "...\n" // the file is not truncated
}

func TestAnExportRebuildsTheTeams(t *testing.T) {
	t.Parallel()
	old, empty := startSecuredBroker(t), startSecuredBroker(t)
	login, err := readClientProperties(filepath.Join(empty.dir, "admin.properties"))
	if err != nil {
		t.Fatal(err)
	}
	adminPassword := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(adminPassword, []byte(login.Password), 0o600); err != nil {
		t.Fatal(err)
	}
	// A parallel test cannot set the variables that an export names.
	withFiles := strings.NewReplacer("password-env: PASSWORD_ADMIN", "password-file: "+adminPassword,
		"password-env: PASSWORD_PAY_A", "password-file: first",
		"password-env: PASSWORD_OUTSIDE", "password-file: first").Replace
	old.admin(applying(t, fileOfTeams+fileWith("pay.a", "outside")))
	old.admin("user group add payments pay.a")
	old.admin("config set cluster ottla.topic.rules=partitions<=8")

	exported := old.must(old.asAdmin("export")...)
	expectInOrder(t, exported, "partitions<=8", "teams:", "com.acme.", "retention.ms<=604800000", "user-groups:", "payments")
	empty.admin(applying(t, withFiles(exported)))
	if again := empty.must(empty.asAdmin("export")...); again != exported {
		t.Errorf("first:\n%s\nsecond:\n%s", exported, again)
	}
	expectInOrder(t, empty.admin(applying(t, withFiles(exported))+" --prune"), "nothing to change")

	owner := queueUser{empty, "pay.a", "first-secret"}
	own := empty.must(empty.as(owner.name, owner.password, "export")...)
	expectInOrder(t, own, "topics:", "pay.a", "queues:", "pay.a-jobs", "acls:", "schemas:", "pay.a-value")
	expectNone(t, own, "outside", "teams:", "cluster:")
	expectInOrder(t, owner.does(applying(t, withFiles(own))+" --prune"), "nothing to change")
}

func TestPruningStaysInsideOneTeamOrOutsideAll(t *testing.T) {
	t.Parallel()
	b := startSecuredBroker(t)
	alice, both := newQueueUser(b, "alice"), newQueueUser(b, "both")
	names := []string{"pay.kept", "pay.old", "pay.later", "ship.kept", "ship.old", "plain", "stray"}
	b.admin(applying(t, fileOfTeams+fileWith(names...)))
	b.admin("user group add payments alice")
	// This owner can see the whole cluster, so only the team keeps --prune from the rest.
	alice.allow("describe,describe-configs cluster topic/* group/*")
	prune := func(kept ...string) string { return applying(t, fileWith(kept...)) + " --prune --allow-data-loss" }

	// expectPruned checks that the export has lost all entries of one name, and none of the others.
	before := b.admin("export")
	expectPruned := func(gone, report string) {
		t.Helper()
		after := b.admin("export")
		for _, name := range names {
			had, has := strings.Count(before, name), strings.Count(after, name)
			if name == gone && (had == 0 || has > 0) || name != gone && has != had {
				t.Errorf("pruning %s: the export has %s %d times, and had it %d times:\n%s\n%s", gone, name, has,
					had, report, after)
			}
		}
		before = after
	}
	both.cannot(prune("pay.kept"), "you own the teams payments, shipping: choose one with --team")
	both.cannot("export", "choose one with --team")
	alice.cannot(prune("ship.kept")+" --team shipping", "AUTHORIZATION_FAILED")
	expectPruned("pay.old", alice.does(prune("pay.kept", "pay.later")))
	expectPruned("ship.old", both.does(prune("ship.kept")+" --team shipping"))
	b.fails("name the file's team with --team", b.asAdmin(prune("ship.kept"))...)
	expectPruned("stray", b.admin(prune("plain")))
	expectPruned("pay.later", b.admin(prune("pay.kept")+" --team payments"))
	expectInOrder(t, b.admin("team list"), "payments", "shipping")
}
