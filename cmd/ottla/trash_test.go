package main

import (
	"bufio"
	"context"
	"fmt"
	"html"
	"io"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"ottla/internal/meta/trash"
)

func TestDeletedTopicsOfOneNameAreRestoredAndPurged(t *testing.T) {
	b := startBroker(t)
	b.says(t, "first\n", "produce orders")
	b.says(t, "", "topic delete orders", "the trash keeps it for up to 1d")
	b.says(t, "", "topic create orders")
	b.says(t, "second\n", "produce orders")
	b.failsWith(t, "topic restore orders", "--as")
	printed := b.says(t, "", "topic delete orders")
	b.failsWith(t, "topic restore orders", "2 deleted topics were named orders")
	runUndo(t, printed)
	b.says(t, "", "consume orders -e", "second")
	b.says(t, "", "topic delete orders --purge", "not in the trash", "an earlier topic orders")
	b.failsWith(t, "topic restore orders --retention 7", "invalid retention")
	b.says(t, "", "topic restore orders --as old --retention 30d")
	b.says(t, "", "consume old -e", "first")
	b.says(t, "", "config get topic/old retention.ms", "2592000000")

	b.says(t, "", "topic create a b")
	b.says(t, "", "topic delete old a b")
	b.failsWith(t, "trash purge", "either")
	b.failsWith(t, "trash purge old --id=", "empty")
	b.failsWith(t, "trash purge old --id other", "no topic old with the id other")
	b.says(t, "", "trash purge old", "erases 1 topic: old")
	b.says(t, "", "trash purge --all", "erases 2 topics")
	if out := b.says(t, "", "trash list -o json"); strings.TrimSpace(out) != "[]" {
		t.Error(out)
	}
}

func TestARestoreCountsWhatItsRetentionDeletes(t *testing.T) {
	b := startBroker(t)
	b.says(t, "", "topic create table")
	b.says(t, "", "config set topic/table cleanup.policy=compact")
	for _, topic := range []string{"orders", "table"} {
		b.says(t, "a\nb\n", "produce "+topic+" --key k")
	}
	b.says(t, "", "topic delete orders table")
	if out := b.says(t, "", "topic restore table --retention 1ms"); strings.Contains(out, "the restore") {
		t.Errorf("retention does not apply to a compacted topic, but: %s", out)
	}
	b.says(t, "", "topic restore orders --retention 1ms", "deletes up to 2 of 2 records")
}

func TestShorteningTheTrashIsALoss(t *testing.T) {
	b := startBroker(t)
	b.says(t, "", applying(t, "cluster: {ottla.trash.ms: 2h}")) // a new cluster has nothing to lose
	b.says(t, "", "topic create a b")
	b.says(t, "", applying(t, "topics: [{name: a}]")+" --prune --allow-data-loss", "ottla topic restore")
	b.failsWith(t, applying(t, "cluster: {ottla.trash.ms: 1h}"), "ottla.trash.ms keeps less")
	b.says(t, "", applying(t, "cluster: {ottla.backup.enable: true, ottla.backup.retention.ms: 2d}"))
	b.failsWith(t, applying(t, "cluster: {ottla.backup.retention.ms: 1h}"), "ottla.backup.retention.ms keeps less")
	b.says(t, "", "config set cluster ottla.trash.ms=0", "erases 1 topic in the trash (b)")
	b.says(t, "", "topic delete a", "the trash is off")
	b.failsWith(t, "trash purge a", "it is off")
}

func TestADeletionThatTheTrashWouldNotKeepPromisesNoUndo(t *testing.T) {
	n := startFailingNode(t)
	defer n.stop(t)
	b := broker{address: n.Addr().String()}
	b.says(t, "", "topic create small -p 1")
	b.says(t, "", "topic create wide web -p 4")
	b.says(t, "", "config set cluster ottla.partitions.max=12")
	b.says(t, "", "topic create filler -p 1")
	_, question := n.browse(t, "/console/topic/delete?name=web", url.Values{})
	if !strings.Contains(question, "a backup can bring it back: ottla.partitions.max") {
		t.Errorf("the console asks: %s", question)
	}
	prune := applying(t, "topics: [{name: small}, {name: wide}, {name: filler}]") + " --prune --allow-data-loss"
	if out := b.says(t, "", prune, "only a backup can bring it back"); strings.Contains(out, "topic restore") {
		t.Errorf("apply prints: %s", out)
	}
	b.says(t, "", "topic create web -p 4")
	if out := b.says(t, "", "topic delete small", "To undo that"); strings.Contains(out, "warning") {
		t.Errorf("a topic that stays in the trash: %s", out)
	}
	out := b.says(t, "", "topic delete wide", "warning: only a backup could bring topic wide back", "ottla.partitions.max")
	if strings.Contains(out, "To undo that") {
		t.Errorf("a topic that does not stay: %s", out)
	}
}

func TestTheConsoleAsksBeforeItReplacesATopicThatTheTrashWouldNotKeep(t *testing.T) {
	n := startFailingNode(t)
	defer n.stop(t)
	b := broker{address: n.Addr().String()}
	b.says(t, "a\n", "produce orders")
	b.says(t, "", "consume orders --group readers -e")
	b.says(t, "", "topic delete orders")
	_, list := n.browse(t, "/console/trash", nil)
	restore := html.UnescapeString(regexp.MustCompile(`/console/trash/restore[^"]*`).FindString(list))
	_, page := n.browse(t, restore, url.Values{"taken": {"replace"}, "as": {"__consumer_offsets"}})
	if !strings.Contains(page, "Replace topic __consumer_offsets?") || !strings.Contains(page, "takes no internal topic") {
		t.Errorf("the console shows %s", page)
	}
}

func TestAQueueConsumerWaitsForItsTopicInTheTrash(t *testing.T) {
	// A job fails once, so that both kinds of consumer print "offset N" for a record.
	for name, flags := range map[string][]string{"print": nil, "exec": {"--exec", "test $OTTLA_RECORD_DELIVERY_COUNT -gt 1"}} {
		for _, startsFirst := range []bool{true, false} {
			t.Run(fmt.Sprint(name, "/startsFirst=", startsFirst), func(t *testing.T) {
				t.Parallel()
				b := startSecuredBroker(t)
				u := newQueueUser(b, "worker", "read topic/jobs", "read group/jobs")
				b.admin("queue create jobs --partitions 1")
				produce := func(value string) {
					if out, err := run(t.Context(), strings.NewReader(value), b.asAdmin("produce jobs")...); err != nil {
						t.Fatal(out, err)
					}
				}
				produce("offset 0\n")
				start, await := watchCommand(t, append(b.as(u.name, u.password, "consume jobs --share"), flags...))
				if startsFirst {
					start()
					await("offset 0")
				}
				b.admin("topic delete jobs")
				if !startsFirst {
					start()
				}
				await("topic jobs is in the trash; still trying")
				b.admin("topic restore jobs")
				produce("offset 1\n")
				await("offset 1")
			})
		}
	}
}

// watchCommand prepares a command that runs until the test ends. await reads its output up to a line with a text.
func watchCommand(t *testing.T, args []string) (start func(), await func(text string)) {
	printed, screen := io.Pipe()
	lines := bufio.NewScanner(printed)
	start = func() {
		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		c := newRoot()
		c.SetArgs(args)
		c.SetOut(screen)
		c.SetErr(screen)
		go func() { screen.CloseWithError(c.ExecuteContext(ctx)) }()
		t.Cleanup(func() {
			stop()
			for lines.Scan() { // until the command has ended
			}
		})
	}
	return start, func(text string) {
		t.Helper()
		for !strings.Contains(lines.Text(), text) {
			if !lines.Scan() {
				t.Fatalf("the command has ended before it printed %q: %v", text, lines.Err())
			}
		}
	}
}

func TestAPurgeOfManyTopicsPassesOverThoseThatItMayNotErase(t *testing.T) {
	b := startSecuredBroker(t)
	u := newQueueUser(b, "alice", "delete topic/a", "describe topic/b", "delete topic/c", "delete topic/d")
	for _, topic := range []string{"a", "b", "c", "d"} {
		b.admin("topic create " + topic)
		b.admin("topic delete " + topic)
	}
	out, err := run(t.Context(), nil, b.as(u.name, u.password, "trash purge --all")...)
	if strings.Count(out, "Purged topic") != 3 || !strings.Contains(fmt.Sprint(err), "cannot purge topic b") {
		t.Errorf("got %v after %q", err, out)
	}
	if left := b.admin("trash list -o json"); strings.Count(left, `"name"`) != 1 || !strings.Contains(left, `"b"`) {
		t.Errorf("the trash has %s", left)
	}
}

func TestAHeldTopicIsListedWithoutAnExpiryTime(t *testing.T) {
	rows := trashTable([]trash.Entry{{Held: true}, {}}).rows
	if rows[0][4] != "held" || rows[1][4] != "1970-01-01T00:00:00Z" {
		t.Error(rows)
	}
}
