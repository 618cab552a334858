//go:build browser

package browser

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

func TestAnEmptyConsoleShowsTheFirstStepsUntilThereIsMoreToTell(t *testing.T) {
	t.Parallel()
	c := &cluster{name: "empty"}
	dir := t.TempDir()
	t.Cleanup(c.stop)
	must(t, c.start(dir))

	readOnly := c.visitNode(t, readOnlyNode)
	readOnly.open("/")
	readOnly.await("ottla topic create greetings")
	readOnly.seeNo("Create greetings")

	b := c.visit(t)
	b.open("/")
	b.watch("The cluster is healthy.", "Create greetings", "kcat -b '"+c.nodes[0].Address+"'")
	b.seeNo("Throughput", "Under-replicated", "ca.pem")
	b.screenshot("overview-empty")

	c.nodes[readOnlyNode-1].Kill()
	b.watch("Brokers up 2 of 3", "First steps")
}

func TestTheFirstStepsLeadToARecord(t *testing.T) {
	t.Parallel()
	eachCluster(t, func(t *testing.T, c *cluster) {
		b := c.visit(t)
		b.open("/console/start")
		b.press("Create greetings")
		b.see("Created topic greetings.", "Open greetings")
		b.press("Write a record")
		b.fill("value", "good morning")
		b.click("main form[method=post] button.primary")
		b.open("/")
		b.press("First steps")
		b.press("Python")
		b.see(c.nodes[0].Address, "confluent_kafka")
		if c.secured {
			b.click(`a[href*="SCRAM-SHA-256"]`)
			b.see(`"sasl.mechanism": "SCRAM-SHA-256"`, "SASL_SSL", "ca.pem")
			b.seeNo(c.adminPassword)
		}
		b.screenshot("start-" + c.name)

		b.do(script[chromedp.Void](`() => { // parallel tabs would share the real clipboard
			navigator.clipboard.writeText = async text => { window.copied = text; };
			document.querySelector("[data-copy=snippet]").click();
		}`))
		eventually(t, func() error {
			if copied := evaluate[string](b, `() => window.copied ?? ""`); !strings.HasSuffix(copied, ".close()\n") {
				return fmt.Errorf("the button has copied %q", copied)
			}
			return nil
		})
		b.press("Browse records")
		b.await("good morning")
	})
}
