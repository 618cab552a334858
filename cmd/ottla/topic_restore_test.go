package main

import (
	"context"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/trashadmin"
	"ottla/internal/meta/trash"
)

func (b broker) expectValues(t *testing.T, line, want string) {
	t.Helper()
	var values []string
	for text := range strings.Lines(b.says(t, "", line)) {
		if !strings.HasPrefix(text, "note:") {
			values = append(values, strings.TrimSpace(text))
		}
	}
	if got := strings.Join(values, " "); got != want {
		t.Errorf("ottla %s gives %q, want %q", line, got, want)
	}
}

func startBrokerWithBackup(t *testing.T) broker {
	b := startBroker(t)
	b.says(t, "", "config set cluster ottla.backup.enable=true")
	return b
}

func TestThePrintedUndoWorksAfterAProducerHasTakenTheName(t *testing.T) {
	b := startBroker(t)
	b.says(t, "a\nb\n", "produce orders")
	b.expectValues(t, "consume orders --group readers --count 1", "a")
	printed := b.says(t, "", "topic delete orders", "ottla topic restore")
	b.says(t, "c\n", "produce orders")
	runUndo(t, printed)
	b.expectValues(t, "consume orders -e", "a b c")
	b.expectValues(t, "consume orders --group readers -e", "b c")
	b.expectValues(t, "consume orders --group readers -e", "")
	if printed := b.failsWith(t, "topic restore orders", "backup"); !strings.Contains(printed, "topic orders exists") {
		t.Errorf("a repeated restore prints %q", printed)
	}
}

func TestTopicRestoreChoosesNoneOfSeveralDeletedTopics(t *testing.T) {
	b := startBroker(t)
	for _, value := range []string{"a", "b"} {
		b.says(t, value+"\n", "produce orders")
		b.says(t, "", "topic delete orders")
	}
	b.failsWith(t, "topic restore orders", "2 deleted topics were named orders")
	b.failsWith(t, "topic restore orders --id other", "has a topic orders with the id other")
	first := regexp.MustCompile(`"id": "(.*?)"`).FindStringSubmatch(b.says(t, "", "trash list -o json"))[1]
	b.says(t, "", "topic restore orders --merge --id="+first, "has got its 1 record", "franz-go")
	b.expectValues(t, "consume orders -e", "a b")
}

func TestTopicRestoreFindsAPurgedTopicInTheBackup(t *testing.T) {
	b := startBrokerWithBackup(t)
	b.says(t, "a\n", "produce orders")
	b.says(t, "", "storage flush")
	b.says(t, "", "topic delete orders --purge")
	b.says(t, "b\n", "produce orders")
	b.says(t, "", "storage flush") // the newest moment has the namesake
	b.says(t, "", "topic restore orders", "has got its 1 record")
	b.expectValues(t, "consume orders -e", "a b")
}

func TestAReplacementFromTheBackupCanBeUndone(t *testing.T) {
	b := startBrokerWithBackup(t)
	b.says(t, "good\n", "produce orders")
	b.says(t, "", "storage flush")
	at := " --at " + time.Now().Format(time.RFC3339Nano)
	b.says(t, "bad\n", "produce orders")
	b.failsWith(t, "topic restore orders"+at, "--replace")
	b.failsWith(t, "topic restore orders --replace", "needs --at or --id")
	b.says(t, "", "topic restore orders --replace"+at, "While the replaced topic is in the trash")
	b.expectValues(t, "consume orders -e", "good")
	b.failsWith(t, "topic restore orders", "has been restored already")
	b.says(t, "", "topic restore orders --replace")
	b.expectValues(t, "consume orders -e", "good bad")
}

func TestTopicRestoreNamesAGroupThatGetsNoPosition(t *testing.T) {
	b := startBrokerWithBackup(t)
	b.says(t, "a\nb\n", "produce orders")
	b.expectValues(t, "consume orders --group readers --count 1", "a")
	b.says(t, "", "storage flush")
	b.says(t, "", "group delete readers")
	b.says(t, "", "queue create readers")
	b.says(t, "", "topic restore orders --as copy --positions", "some groups have got no position", `: "readers"`)
}

func TestACopyOfTheLiveTopicIsNotTakenForTheDeletedOne(t *testing.T) {
	b := startBrokerWithBackup(t)
	b.says(t, "deleted\n", "produce orders")
	b.says(t, "", "topic delete orders")
	b.says(t, "live\n", "produce orders")
	b.says(t, "", "storage flush")
	b.says(t, "", "topic restore orders --as copy", "copies the live topic orders, not the deleted one")
	b.expectValues(t, "consume copy -e", "live")
	deleted := regexp.MustCompile(`"id": "(.*?)"`).FindStringSubmatch(b.says(t, "", "trash list -o json"))[1]
	b.says(t, "", "topic restore orders --as old --id="+deleted)
	b.expectValues(t, "consume old -e", "deleted")
}

func TestOtherCommandsNeitherEraseNorClaimARunningRestore(t *testing.T) {
	b := startBroker(t)
	for _, topic := range []string{"orders", "other"} {
		b.says(t, topic+"\n", "produce "+topic)
		b.says(t, "", "topic delete "+topic)
	}
	b.says(t, "later\n", "produce orders")
	b.withClient(t, func(ctx context.Context, cl *kgo.Client) error {
		if err := cl.BeginTransaction(); err != nil { // it holds the restore up
			return err
		}
		if err := cl.ProduceSync(ctx, &kgo.Record{Topic: "orders"}).FirstErr(); err != nil {
			return err
		}
		found, err := trashadmin.Find(ctx, cl, "orders", "")
		if err != nil {
			return err
		}
		if _, err := trashadmin.Restore(ctx, cl, found[0], trash.Request{As: "orders"}); err != nil {
			return err
		}
		b.failsWith(t, "trash purge --all", "a restore is working on topic orders")
		b.failsWith(t, "trash purge orders", "a restore is working on topic orders")
		b.failsWith(t, "topic restore other --as orders", "Another topic is being restored as orders")
		b.failsWith(t, "topic restore orders --replace", "Another restore is working")
		return cl.EndTransaction(ctx, kgo.TryAbort)
	}, kgo.TransactionalID("open"))
}

func TestTopicRestoreDoesNotListItsOwnTopicAsAnother(t *testing.T) {
	b := startBrokerWithBackup(t)
	b.says(t, "a\n", "produce orders")
	b.says(t, "", "storage flush")
	at := time.Now().Format(time.RFC3339Nano) // after the topic's last moment
	b.says(t, "", "topic delete orders --purge")
	if out := b.says(t, "", "topic restore orders --at "+at); strings.Contains(out, "have had the name too") {
		t.Error(out)
	}
}

func TestAShareGroupThatBeganAfterTheDeletionGetsTheMergedRecords(t *testing.T) {
	b := startBroker(t)
	b.says(t, "old\n", "produce orders")
	b.says(t, "", "topic delete orders")
	b.says(t, "before the group\n", "produce orders")
	b.expectValues(t, "consume orders --share --group late -e", "")
	b.says(t, "waiting\n", "produce orders")
	b.says(t, "", "topic restore orders")
	b.expectValues(t, "consume orders --share --group late -e", "before the group waiting")
}

func TestSchemaRestoreSaysOnceThatATopicDoesNotExist(t *testing.T) {
	b := startBroker(t)
	if printed := b.failsWith(t, "schema restore absent", "does not exist"); strings.Contains(printed, "warning") {
		t.Errorf("the command prints %q", printed)
	}
}
