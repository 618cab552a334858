//go:build browser

package browser

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/twmb/franz-go/pkg/kgo"
)

// selectRows ticks the boxes of the table rows that contain the texts.
func (b *tab) selectRows(texts ...string) {
	b.t.Helper()
	b.do(script[chromedp.Void](`texts => {
		const rows = [...document.querySelectorAll("tbody tr")];
		for (const text of texts) rows.find(r => r.innerText.includes(text)).querySelector("input").click();
	}`, texts))
}

func TestChosenDeadLettersAreHandledOnce(t *testing.T) {
	t.Parallel()
	eachCluster(t, func(t *testing.T, c *cluster) {
		c.run(t, "queue", "create", "chosen", "-p", "1")
		var jobs []*kgo.Record
		for i := range 60 {
			jobs = append(jobs, kgo.StringRecord(fmt.Sprintf("job-%02d", i)))
		}
		c.produce(t, "chosen", jobs...)
		c.reject(t, "chosen", "chosen", len(jobs))
		b, stale := c.visit(t), c.visitNode(t, 2)
		for _, b := range []*tab{b, stale} {
			b.open("/console/queue/dead-letters", "name", "chosen")
			b.await("60 waiting", "job-49")
		}
		b.press("Redrive selected")
		b.see("Select at least one")
		b.selectRows("job-01", "job-07")
		b.screenshot("queue-dead-letters-selected")
		b.press("Redrive selected")
		b.confirm()
		b.await("Sent 2 records back", "58 waiting")
		b.seeNo("job-01", "job-07")
		stale.selectRows("job-07")
		stale.press("Redrive selected")
		stale.confirm()
		stale.await("Sent 0 records back. 1 selected letter had already left the list.")

		b.press("Next")
		b.press("Select this page")
		b.selectRows("job-55") // takes it out again
		b.press("Discard selected")
		b.see("Discard 7 dead letters?")
		b.confirm()
		b.await("Discarded 7 dead letters", "51 waiting", "job-55")
		b.press("First page")
		b.fill("count", "3")
		b.press("Redrive")
		b.confirm()
		b.await("Sent 3 records back", "48 waiting")
		c.run(t, "queue", "redrive", "chosen")
		b.await("No dead letters")

		var want []string
		for _, job := range append(jobs[:52:52], jobs[55]) {
			want = append(want, string(job.Value))
		}
		got := strings.Fields(c.run(t, "consume", "chosen", "--share", "--exit-at-end"))
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Errorf("sent back: %v", got)
		}
	})
}

func TestChosenDeadLettersNeedTheACLsOfARedrive(t *testing.T) {
	t.Parallel()
	secured.run(t, "queue", "create", "guarded", "-p", "1")
	secured.produce(t, "guarded", kgo.StringRecord("one"), kgo.StringRecord("two"))
	secured.reject(t, "guarded", "guarded", 2)
	b := secured.visitAs(t, "letter-reader", "describe,describe-configs group/*", "read,write topic/guarded",
		"read topic/dlq.guarded")
	b.open("/console/queue/dead-letters", "name", "guarded")
	b.await("2 waiting")
	secured.run(t, "queue", "redrive", "guarded", "--count", "1") // so that the redrive's group exists
	for _, action := range []string{"Discard selected", "Redrive selected"} {
		b.selectRows("two")
		b.press(action)
		b.confirm()
		b.await("Permission denied", "ottla.redrive.guarded", "1 waiting")
	}
	if got := secured.run(t, "consume", "guarded", "--share", "--exit-at-end"); got != "one\n" {
		t.Errorf("the queue holds %q", got)
	}
}

func TestADeadLetterTopicIsAddedToAQueue(t *testing.T) {
	t.Parallel()
	eachCluster(t, func(t *testing.T, c *cluster) {
		c.run(t, "queue", "create", "dropping", "-p", "1", "--no-dead-letters")
		b := c.visit(t)
		b.open("/console/queue/dead-letters", "name", "dropping")
		b.await("No dead-letter topic")
		b.screenshot("queue-without-dead-letters")
		b.press("Add a dead-letter topic")
		b.see("Records that fail go to topic dlq.dropping")
		c.produce(t, "dropping", kgo.StringRecord("failed-job"))
		c.reject(t, "dropping", "dropping", 1)
		b.await("failed-job")
	})
}

func TestARedriveToEveryReaderMustBeChosen(t *testing.T) {
	t.Parallel()
	eachCluster(t, func(t *testing.T, c *cluster) {
		c.run(t, "queue", "create", "watched", "-p", "1")
		c.produce(t, "watched", kgo.StringRecord("job"))
		c.reject(t, "watched", "watched", 1)
		c.run(t, "queue", "redrive", "watched")
		c.reject(t, "watched", "watched", 1)
		b := c.visit(t)
		b.open("/console/queue/dead-letters", "name", "watched")
		b.await("1 waiting")
		b.press("Redrive")
		b.fill("option", "1")
		b.confirm()
		b.await("Sent 1 record back")
		if got := c.run(t, "consume", "watched", "--exit-at-end"); got != "job\njob\n" {
			t.Errorf("a consumer gets %q", got)
		}
	})
}
