//go:build browser

package browser

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/twmb/franz-go/pkg/kgo"
)

// doubleClick presses a button twice in a row, so that the browser abandons the first request.
func (b *tab) doubleClick(label string) {
	b.t.Helper()
	b.load(script[chromedp.Void](`label => {
		const button = `+findButton+`, first = new AbortController();
		const body = new URLSearchParams(new FormData(button.form, button));
		fetch(button.form.action, {method: "POST", body, redirect: "manual", signal: first.signal}).catch(() => {});
		setTimeout(() => { first.abort(); button.click(); }, 10);
	}`, label))
}

// seeRefusal checks that a form was refused for being out of date.
func (b *tab) seeRefusal(texts ...string) {
	b.t.Helper()
	if b.see(append(texts, "The form is out of date")...); b.status != http.StatusConflict {
		b.t.Errorf("status %d", b.status)
	}
}

func TestADoubleClickProducesOneRecord(t *testing.T) {
	t.Parallel()
	open.createTopic(t, "clicked", 1)
	b := open.visit(t)
	b.open("/console/topic/produce", "name", "clicked")
	for _, offset := range []string{"0", "1"} { // the next page's form is a new action, also with the same values
		b.fill("value", "same")
		b.doubleClick("Produce")
		b.see("at offset " + offset)
	}
	sent := evaluate[bool](b, `label => `+findButton+`
		.dispatchEvent(new MouseEvent("click", {detail: 2, bubbles: true, cancelable: true}))`, "Produce")
	if got := open.run(t, "consume", "clicked", "--exit-at-end"); sent || got != "same\nsame\n" {
		t.Errorf("the topic holds %q; a second click sends the next page's form: %t", got, sent)
	}
}

func TestAChangeOfOnesOwnPasswordShowsItAfterADoubleClickAndAReload(t *testing.T) {
	t.Parallel()
	b := secured.visitAs(t, "hasty", "alter cluster")
	b.open("/console/user/password", "name", "hasty")
	b.doubleClick("Change password")
	password := b.text("#password")
	b.load(script[chromedp.Void](`() => location.reload()`))
	if again := b.text("#password"); password == "" || again != password {
		t.Fatalf("the page showed %q, and then %q", password, again)
	}
	b.logIn("hasty", password)
}

func TestAFormForARecreatedTopicIsRefused(t *testing.T) {
	t.Parallel()
	open.createTopic(t, "reborn", 1)
	question, producer := open.visit(t), open.visit(t)
	question.open("/console/topic/config", "name", "reborn", "edit", "retention.ms")
	question.fill("value", "1 s")
	question.press("Save")
	question.see("Set retention.ms to 1000 (1 s)?")
	producer.open("/console/topic/produce", "name", "reborn")
	producer.fill("value", "typed")

	open.run(t, "topic", "delete", "reborn")
	open.createTopic(t, "reborn", 1, oldRecords(1)...)
	question.confirm()
	question.seeRefusal("created again", "604800000 (7 d)")
	producer.press("Produce")
	producer.seeRefusal("created again")
	producer.press("Produce")
	if got := open.run(t, "consume", "reborn", "--exit-at-end"); got != "0\ntyped\n" {
		t.Errorf("the topic holds %q", got)
	}
}

func TestAQuestionAboutARecreatedGroupOrQueueIsRefused(t *testing.T) {
	t.Parallel()
	open.createTopic(t, "revisited", 1, oldRecords(3)...)
	cl, b := open.client(t), open.visit(t)
	for kind, create := range map[string]func(){
		"group": func() { commit(t, cl, "twin-group", "revisited", 1) },
		"queue": func() { open.run(t, "queue", "create", "twin-queue", "--topic", "revisited") },
	} {
		create()
		b.open("/console/"+kind, "name", "twin-"+kind)
		b.press("Delete")
		open.run(t, kind, "delete", "twin-"+kind)
		create()
		b.confirm()
		b.seeRefusal("created again")

		b.open("/console/"+kind, "name", "twin-"+kind)
		b.press("Delete")
		if kind == "group" { // progress does not make it another group
			commit(t, cl, "twin-group", "revisited", 2)
		}
		b.confirm()
		b.see("Deleted " + kind)
	}
}

func TestAFormIsRefusedAfterAnotherChange(t *testing.T) {
	t.Parallel()
	c := secured
	b := c.visit(t)
	run := func(line string) { c.run(t, strings.Fields(line)...) }
	run("queue create contested -p 1")
	run("quota set user=contested producer_byte_rate=1000000")
	run("acl deny contested read topic/contested")
	run("user create contested")
	for _, f := range []struct {
		page           string
		fill           []string
		button, change string
		asks           bool
	}{
		{"quota?user=contested", []string{"producer_byte_rate", "2 MiB/s"}, "Save",
			"quota set user=contested consumer_byte_rate=5MB", false},
		{"topic/config?name=contested&edit=max.message.bytes", []string{"value", "10MB"}, "Save",
			"config set topic/contested max.message.bytes=2MiB", false},
		{"queue/configs?name=contested", []string{"share.delivery.count.limit", "3"}, "Save",
			"config set group/contested share.delivery.count.limit=7", false},
		{"configs?edit=log.cleaner.backoff.ms", []string{"value", "20 s"}, "Save",
			"config set cluster log.cleaner.backoff.ms=16s", true},
		{"acls?principal=contested", nil, "Delete", "acl allow contested read topic/*", true},
		{"users?q=contested", nil, "Delete", "user key contested", true},
	} {
		b.open("/console/" + f.page)
		if f.fill != nil {
			b.fill(f.fill...)
		}
		if f.asks {
			b.press(f.button)
			run(f.change)
			b.confirm()
		} else {
			run(f.change)
			b.press(f.button)
		}
		b.seeRefusal()
		if strings.HasPrefix(f.page, "quota") { // the form now has the other limit
			b.fill(f.fill...)
			b.press("Save")
			b.see("contested 2 MiB/s 4.8 MiB/s")
		}
	}
}

func TestASelectionOfLettersIsRefusedAfterTheirTopicWasRecreated(t *testing.T) {
	t.Parallel()
	fail := func(job string) {
		open.produce(t, "relettered", kgo.StringRecord(job))
		open.reject(t, "relettered", "relettered", 1)
	}
	open.run(t, "queue", "create", "relettered", "-p", "1")
	fail("first-job")
	selection, oldest := open.visit(t), open.visit(t)
	for _, b := range []*tab{selection, oldest} {
		b.open("/console/queue/dead-letters", "name", "relettered")
		b.await("1 waiting", "first-job")
	}
	selection.selectRows("first-job")
	selection.press("Discard selected")

	open.run(t, "topic", "delete", "dlq.relettered")
	open.run(t, "topic", "create", "dlq.relettered", "-p", "1")
	open.run(t, "config", "set", "topic/dlq.relettered", "errors.deadletterqueue.group.enable=true")
	fail("second-job")
	selection.confirm()
	selection.seeRefusal("The dead-letter topic of relettered has been replaced")
	oldest.press("Redrive")
	oldest.seeRefusal("has been replaced")
	oldest.open("/console/queue/dead-letters", "name", "relettered")
	oldest.await("1 waiting", "second-job")
}

func TestACompatibilityFormIsRefusedAfterAnotherChange(t *testing.T) {
	t.Parallel()
	b, other := open.visit(t), open.visit(t)
	b.open("/console/schemas/new")
	b.fill("subject", "contested-level", "schema", `"string"`)
	b.press("Register")
	other.open("/console/schema", "name", "contested-level")
	other.fill("level", "FULL")
	other.press("Save")
	b.press("Save") // would remove the level
	b.seeRefusal("The compatibility level of contested-level has changed")
	other.reload()
	other.seeNo("Default (BACKWARD)")
}

func TestARestoreWithAShortRetentionAsksWithACount(t *testing.T) {
	t.Parallel()
	open.createTopic(t, "brief", 2, oldRecords(7)...)
	open.run(t, "topic", "delete", "brief")
	b := open.visit(t)
	restore := func(retention string) {
		b.open("/console/trash", "q", "brief")
		b.await("brief")
		b.press("Restore")
		b.fill("retention", retention)
		b.press("Restore topic")
	}
	eventually(t, func() error { // until the leaders count the records as that old
		restore("1 ms")
		return b.missing([]string{"Restore topic brief with a retention of 1 ms?", "deletes up to 7 of 7 records"})
	})
	restore("1 d")
	b.see("Restored topic brief")
	b.await("Records 7")
}

func TestAResetAppliesWhatWasTypedAndPreviewed(t *testing.T) {
	t.Parallel()
	records := oldRecords(10)
	for _, r := range records[6:] {
		r.Timestamp = time.Now()
	}
	open.createTopic(t, "typed", 1, records...)
	cl, b := open.client(t), open.visit(t)
	commit(t, cl, "typist", "typed", 4)
	b.open("/console/group/reset", "name", "typist")
	b.fill("value", "7")
	b.press("Preview")
	b.see("Choose whether 7 is")
	b.fill("value", time.Now().UTC().Add(-time.Hour).Format("2006-01-02 15:04"))
	b.press("Preview")
	b.see("typed 0 4 6 2 skipped")

	b.fill("to", "end")
	b.press("Apply these offsets")
	b.see("Nothing was applied", "typed 0 4 10 6 skipped")
	commit(t, cl, "typist", "typed", 5)
	b.press("Apply these offsets")
	b.seeRefusal("offsets have changed")
	b.press("Preview")
	b.press("Apply these offsets")
	if got := committed(t, cl, "typist", "typed"); got != 10 {
		t.Errorf("the offset is %d", got)
	}
}

func TestATrimDeletesWhatWasTypedAndCountsWhatIsLeft(t *testing.T) {
	t.Parallel()
	open.createTopic(t, "pruned", 1, oldRecords(10)...)
	b := open.visit(t)
	b.open("/console/topic/trim", "name", "pruned", "before", "end")
	b.fill("before", "offset", "value", "4")
	b.press("Delete these records")
	b.see("Nothing was applied", "4 records to delete, 6 to keep")
	b.press("Delete these records")
	open.run(t, "topic", "trim", "pruned", "--before-offset", "5")
	b.confirm()
	b.see("Nothing was deleted", "Records 5")
}

func TestAQuotaForEveryoneAndOneThatReplacesAnotherAsk(t *testing.T) {
	t.Parallel()
	b := open.visit(t)
	b.open("/console/quota")
	b.fill("producer_byte_rate", "10 KiB/s")
	b.press("Save")
	b.see("Limit every user?", "producer_byte_rate becomes 10 KiB/s")

	open.run(t, "quota", "set", "user=replaced", "producer_byte_rate=1MiB")
	b.open("/console/quota")
	b.fill("user", "replaced", "producer_byte_rate", "2MiB")
	b.press("Save")
	b.see("becomes 2 MiB/s instead of 1 MiB/s")
	b.confirm()
	b.see("replaced 2 MiB/s")
	b.seeNo("10 KiB/s")
}

func TestTheGroupOfARedriveIsNotDeletedOrResetWithoutAWarning(t *testing.T) {
	t.Parallel()
	const group = "ottla.redrive.retried"
	open.run(t, "queue", "create", "retried", "-p", "1")
	open.produce(t, "retried", oldRecords(1)...)
	open.reject(t, "retried", "retried", 1)
	b := open.visit(t)
	b.open("/console/queue/dead-letters", "name", "retried")
	b.await("1 waiting")
	open.run(t, "queue", "redrive", "retried")
	buttons := map[string]string{"group": "Delete", "queue": "Delete", "group/reset": "Apply these offsets"}
	for path, button := range buttons {
		b.open("/console/"+path, "name", group, "to", "start")
		b.press(button)
		b.see("sends them a second time", "Type "+group+" to confirm")
	}
}
