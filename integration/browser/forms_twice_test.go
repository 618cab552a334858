//go:build browser

package browser

import (
	"crypto/rand"
	"net/url"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/console"
)

// findButton is JavaScript that finds the visible button with a label in the page's content.
const findButton = `[...document.querySelectorAll("main button")]
	.find(e => e.checkVisibility() && e.innerText.trim() === label)`

// repeater sends forms twice, and notes their routes.
type repeater struct {
	*tab
	sent map[string]bool
}

// pressTwice sends a button's form and then presses the button. Both must lead to the same result, which has a text.
func (b repeater) pressTwice(label, text string) {
	b.t.Helper()
	const result = `page => [...page.querySelectorAll("#notice, #password, #undo, .problem")]
		.map(e => e.textContent).join()`
	first := evaluate[struct{ Action, URL, Result string }](b.tab, `label => {
		const button = `+findButton+`, request = new XMLHttpRequest();
		const action = button.hasAttribute("formaction") ? button.formAction : button.form.action;
		const body = new URLSearchParams(new FormData(button.form, button)).toString().replace(/(%0D)?%0A/g, "%0D%0A");
		request.open("POST", action, false);
		request.setRequestHeader("Content-Type", "application/x-www-form-urlencoded");
		request.send(body);
		const page = new DOMParser().parseFromString(request.responseText, "text/html");
		return {Action: action, URL: request.responseURL, Result: (`+result+`)(page)};
	}`, label)
	b.load(script[chromedp.Void](`label => `+findButton+`.click()`, label))
	second := evaluate[string](b.tab, `() => (`+result+`)(document)`)
	if at := b.origin + b.location(); at != first.URL || second != first.Result {
		b.t.Fatalf("%s led to %s: %q\nand then to %s: %q", label, first.URL, first.Result, at, second)
	}
	b.see(text)
	action, err := url.Parse(first.Action)
	must(b.t, err)
	b.sent["POST "+action.Path] = true
}

// confirmTwice presses a button, and answers its question twice.
func (b repeater) confirmTwice(label, text string) {
	b.t.Helper()
	b.press(label)
	if b.has("#confirm input[name=confirmation]") {
		b.fill("confirmation", b.text("#confirm label code"))
	}
	b.pressTwice(b.text("#confirm button.danger"), text)
}

func TestEveryFormActsOnceIfItIsSentTwice(t *testing.T) {
	b := repeater{threeSecuredNodes(t).visit(t), map[string]bool{}}
	for _, send := range []func(repeater){
		topicForms, groupForms, queueForms, schemaForms, accessForms, transactionForms, nodeForms,
	} {
		send(b)
	}
	for _, route := range console.Routes() {
		if strings.HasPrefix(route, "POST ") && !b.sent[route] {
			t.Errorf("this test does not send %s twice", route)
		}
	}
}

func topicForms(b repeater) {
	b.open("/console/topics/new")
	b.fill("name", "once", "partitions", "1", "replicas", "3")
	b.pressTwice("Create topic", "Created topic once")
	b.open("/console/topic/produce", "name", "once")
	b.fill("value", "one")
	b.pressTwice("Produce", "at offset 0")
	b.open("/console/topic/records/copy", "name", "once")
	b.fill("target", "once-copied")
	b.pressTwice("Copy records", "Copy records") // it may still run
	b.open("/console/topic", "name", "once")
	b.await("Records 1")
	b.fill("total", "2")
	b.confirmTwice("Add partitions", "has 2 partitions")
	b.open("/console/topic/config", "name", "once", "edit", "segment.ms")
	b.fill("value", "1 d")
	b.pressTwice("Save", "86400000 (1 d)")
	b.open("/console/topic/trim", "name", "once", "before", "end")
	b.confirmTwice("Delete these records", "Deleted 1 record.")
	b.open("/console/topic/replication", "name", "once", "factor", "2")
	b.confirmTwice("Apply", "Started to reassign 2 partitions")
	b.await("Replication factor 2")
	b.confirmTwice("Delete", "Deleted topic once")
	b.press("Trash")
	b.press("Restore")
	b.pressTwice("Restore topic", "Restored topic once")
	b.press("Delete")
	b.confirm()
	b.press("Trash")
	b.confirmTwice("Purge", "Purged topic once")
}

func groupForms(b repeater) {
	t, c := b.t, b.cluster
	c.createTopic(t, "read", 1, oldRecords(10)...)
	commit(t, c.client(t), "reader", "read", 4)
	b.open("/console/group/reset", "name", "reader", "to", "end")
	b.pressTwice("Apply these offsets", "--offsets read:0=4")
	b.pressTwice("Undo the reset", "read 0 4 10 6")
	b.press("Skip")
	b.confirmTwice("Show the record", "read 0 5 10 5")
	b.confirmTwice("Delete", "Deleted group reader")
}

func queueForms(b repeater) {
	t, c := b.t, b.cluster
	b.open("/console/queues/new")
	b.fill("name", "work", "partitions", "1", "dead-letters", "", "lock-seconds", "0.5 min")
	b.pressTwice("Create queue", "Created the queue")
	b.press("Dead letters")
	b.await("No dead-letter topic")
	b.pressTwice("Add a dead-letter topic", "go to topic dlq.work")
	c.produce(t, "work", kgo.StringRecord("job-a"), kgo.StringRecord("job-b"), kgo.StringRecord("job-c"))
	c.reject(t, "work", "work", 3)
	b.await("3 waiting", "job-c")
	b.selectRows("job-c")
	b.confirmTwice("Discard selected", "Dead letters")
	b.await("2 waiting")
	b.fill("count", "1")
	b.confirmTwice("Redrive", "Dead letters")
	b.await("1 waiting", "job-b")
	for path, limit := range map[string]string{"/console/group/configs": "3", "/console/queue/configs": "4"} {
		b.open(path, "name", "work")
		b.fill("share.delivery.count.limit", limit)
		b.pressTwice("Save", "Saved 1 config")
	}

	c.run(t, "queue", "create", "blocked", "-p", "1")
	c.run(t, "config", "set", "group/blocked", "ottla.share.order=key", "ottla.share.order.on.failure=block")
	c.produce(t, "blocked", kgo.KeyStringRecord("k", "fails"))
	c.reject(t, "blocked", "blocked", 1)
	b.open("/console/queue/explain", "name", "blocked", "key", "k")
	b.await("If this record has failed")
	b.pressTwice("Retry", "Unblocked offset 0")
	b.confirmTwice("Delete", "Deleted queue blocked")
}

func schemaForms(b repeater) {
	b.open("/console/schemas/new")
	b.fill("subject", "counts", "schema", `"int"`)
	b.pressTwice("Check compatibility", "compatible")
	b.pressTwice("Register", "registered as version 1")
	b.fill("level", "FULL")
	b.pressTwice("Save", "level to FULL")
	b.confirmTwice("Delete subject", "Deleted subject counts")
}

func accessForms(b repeater) {
	b.open("/console/users/new")
	b.fill("name", "erin")
	b.pressTwice("Create user", "Created user erin")
	b.open("/console/user/password", "name", "erin")
	b.pressTwice("Change password", "Changed the password of erin")
	b.cluster.newTab(b.t, 1).logIn("erin", b.text("#password"))
	b.open("/console/acls/new", "principal", "erin")
	b.fill("name", "read", "operation", "read")
	b.pressTwice("Add ACLs", "Added 1 ACL")
	b.confirmTwice("Delete", "Deleted the ACL")
	b.open("/console/quota")
	b.fill("user", "erin", "producer_byte_rate", "10MB")
	b.pressTwice("Save", "9.5 MiB/s")
	b.confirmTwice("Delete", "Deleted the quotas")
	b.open("/console/users", "q", "erin")
	b.confirmTwice("Delete", "Deleted user erin")
	b.open("/console/configs", "edit", "log.cleaner.backoff.ms")
	b.fill("value", "1 min")
	b.confirmTwice("Save", "to 60000 (1 min)")
}

func transactionForms(b repeater) {
	t, c := b.t, b.cluster
	c.createTopic(t, "paid", 1)
	cl := c.client(t, kgo.TransactionalID("payer"), kgo.DefaultProduceTopic("paid"))
	must(t, cl.BeginTransaction())
	must(t, cl.ProduceSync(t.Context(), kgo.StringRecord("a")).FirstErr())
	b.open("/console/transaction", "id", "payer")
	b.confirmTwice("Abort", "Aborted the transaction")
	c.hang(t, "late", "paid")
	b.open("/console/transactions/hanging")
	b.await("late paid")
	b.confirmTwice("Abort", "Aborted the transaction in paid-0")
}

func nodeForms(b repeater) {
	t, c := b.t, b.cluster
	var records []*kgo.Record
	for i := range 4 * 4 { // more than a throttled follower gets with its first fetch
		records = append(records, &kgo.Record{Partition: int32(i % 4), Value: make([]byte, 600_000)})
		_, _ = rand.Read(records[i].Value) // never fails
	}
	c.createTopic(t, "heavy", 4, records...)
	c.run(t, "config", "set", "cluster", "leader.replication.throttled.rate=1000")
	c.run(t, "topic", "alter", "heavy", "--set", "leader.replication.throttled.replicas=*")
	id := c.addNode(t)
	b.open("/console/balance")
	b.await("heavy", "Node "+id)
	b.confirmTwice("Balance now", "Started")
	b.await("Balancing:", "heavy")
	b.pressTwice("Stop balancing", "Stopped balancing")
	b.open("/console/reassignments", "q", "heavy")
	b.confirmTwice("Cancel", "Cancelled the reassignment of heavy-")
	b.open("/console/node", "id", id)
	b.confirmTwice("Drain", "Started to drain")
	b.confirmTwice("Decommission", "Started")
	b.pressTwice("Return to service", "back in service")
}
