package main

import (
	"strings"
	"testing"
	"time"
)

// queueUser runs commands as one user of a secured broker.
type queueUser struct {
	securedBroker
	name, password string
}

// newQueueUser creates a user with ACLs, each given as "OPERATIONS RESOURCE...".
func newQueueUser(b securedBroker, name string, acls ...string) queueUser {
	password, _, _ := strings.Cut(b.admin("user create "+name), " ")
	u := queueUser{b, name, password}
	for _, acl := range acls {
		u.allow(acl)
	}
	return u
}

func (u queueUser) allow(acl string) { u.admin("acl allow " + u.name + " " + acl) }

func (u queueUser) says(line, want string) {
	u.t.Helper()
	out := u.must(u.as(u.name, u.password, line)...)
	if !strings.Contains(out, want) || strings.Contains(out, "AUTHORIZATION_FAILED") {
		u.t.Errorf("%s: ottla %s should say %q, and lack no ACL:\n%s", u.name, line, want, out)
	}
}

func (u queueUser) isDenied(line string) {
	u.t.Helper()
	u.fails("AUTHORIZATION_FAILED", u.as(u.name, u.password, line)...)
}

// The ACLs are those of the table in docs/use/queues.md#acls.
func TestQueueCommandsNeedTheDocumentedACLs(t *testing.T) {
	b := startSecuredBroker(t)
	owner := newQueueUser(b, "owner", "read,alter-configs group/jobs", "create,read topic/work",
		"create,describe,alter-configs topic/dlq.jobs")
	owner.says("queue create jobs --topic work", "work,dlq.jobs")
	owner.says("queue create jobs --on-failure block --delay", "dlq.jobs")

	worker := newQueueUser(b, "worker", "read group/jobs topic/work")
	newQueueUser(b, "producer", "write topic/work").says("produce work --key k --delay 1ms", "")
	worker.says("consume work --share --group jobs --count 1 --ack reject", "hello")
	worker.says("consume work --share --group jobs --exit-at-end", "")

	viewer := newQueueUser(b, "viewer", "describe-configs group/jobs",
		"describe group/jobs group/ottla.redrive.jobs topic/work topic/dlq.jobs")
	viewer.says("queue list", "jobs")
	viewer.says("queue describe jobs", "holds 0 dead letters")
	viewer.says("queue explain jobs", "Keys are blocked by 1 record")
	viewer.isDenied("consume work --share --group jobs --count 1")
	viewer.isDenied("queue unblock jobs --offset 0 --skip")
	viewer.allow("read topic/work")
	viewer.says("queue explain jobs --key k", "has failed")
	worker.says("queue unblock jobs --key k --skip", "false")
	b.admin("consume dlq.jobs --count 1") // waits for the dead letter

	viewer.allow("read topic/dlq.jobs")
	viewer.allow("write topic/work")
	viewer.isDenied("queue redrive jobs") // and sends nothing, since it could not store its position
	viewer.allow("read group/ottla.redrive.jobs")
	viewer.says("queue redrive jobs", "Sent 1 dead letter")
	if got := b.admin("consume work --share --group jobs --exit-at-end"); got != "hello" {
		t.Errorf("the queue holds %q", got)
	}

	viewer.allow("delete group/jobs group/ottla.redrive.jobs")
	viewer.isDenied("queue delete jobs") // and deletes nothing, since the configs would stay
	viewer.says("queue list", "jobs")
	viewer.allow("alter-configs group/jobs")
	viewer.says("queue delete jobs", "")
	if got := b.admin("config list group/jobs"); strings.Contains(got, "ottla.share.order") {
		t.Errorf("left behind: %s", got)
	}
}

func TestDeadLettersWaitWhileTheirOwnerLacksARight(t *testing.T) {
	b := startSecuredBroker(t)
	b.admin("topic create salaries")
	team := newQueueUser(b, "team", "read,alter-configs group/q", "read topic/salaries", "create,write topic/dlq.q")
	team.says("queue create q --topic salaries --default-ttl 1ms", "dlq.q")
	b.admin("acl delete team read topic/salaries")
	b.admin("produce salaries")
	awaitExplanation := func(want string) {
		t.Helper()
		for giveUp := time.Now().Add(time.Minute); ; {
			if got := b.admin("queue explain q"); strings.Contains(got, want) {
				return
			} else if time.Now().After(giveUp) {
				t.Fatalf("the explanation lacks %q: %s", want, got)
			}
		}
	}
	awaitExplanation(`User:team, who configured the group's dead letters, lacks Read on topic "salaries"`)
	if got := b.admin("consume dlq.q --exit-at-end"); got != "" {
		t.Errorf("the dead letters are %q", got)
	}
	b.admin("queue create q") // takes the dead letters over
	if got := b.admin("consume dlq.q --count 1"); got != "hello" {
		t.Errorf("the dead letters are %q", got)
	}
}

func TestAFilterTellsNothingToAUserWhoMayNotReadTheTopic(t *testing.T) {
	b := startSecuredBroker(t)
	b.admin("queue create q --topic salaries --delay")
	b.admin("produce salaries --header pay=7")
	guest := newQueueUser(b, "guest", "describe,alter-configs group/q",
		"describe topic/salaries topic/dlq.q group/ottla.redrive.q")
	guest.fails("Read or Delete on topic salaries", guest.as(guest.name, guest.password,
		"config set group/q ottla.share.filter=pay>5")...)
	guest.allow("delete topic/salaries")
	for _, filter := range []string{"pay>5", "pay<5"} {
		guest.says("config set group/q ottla.share.filter="+filter, "")
		guest.says("queue explain q", `User:guest, who set the group's filter, lacks Read on topic "salaries"`)
		guest.says("queue explain q --offset 0", `User:guest, who set the group's filter, lacks Read`)
		if got := b.admin("queue explain q --offset 0"); strings.Contains(got, "filtered out") {
			t.Fatalf("the filter %s was applied: %s", filter, got)
		}
	}
	b.admin("queue create q --filter pay=7") // takes the filter over
	if got := b.admin("consume salaries --share --group q --count 1"); got != "hello" {
		t.Errorf("the queue delivered %q", got)
	}
}

func TestCommandsSayWhichRightGivesUpABacklog(t *testing.T) {
	b := startSecuredBroker(t)
	b.admin("queue create jobs --retention until-finished")
	u := newQueueUser(b, "ops", "all group/jobs group/ottla.redrive.jobs", "describe,alter-configs topic/jobs topic/dlq.jobs")
	for _, line := range []string{
		"queue delete jobs", "group delete jobs", "queue create jobs --default-ttl 1ms",
		"topic alter jobs --unset ottla.retention", "config unset topic/jobs ottla.retention",
	} {
		u.fails("needs the permission Read or Delete on topic jobs", u.as(u.name, u.password, line)...)
	}
	u.allow("delete topic/jobs")
	u.says("queue delete jobs", "")
}
