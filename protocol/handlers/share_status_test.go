package handlers

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/tagged"
	"ottla/protocol"
	"ottla/protocol/audit"
	"ottla/protocol/sharestatus"
)

// answeringShares answers a status query with success for every partition.
type answeringShares struct{ *fakeShares }

func (answeringShares) Status(
	_ string, partitions []protocol.TopicIDPartition, _ sharestatus.Query, done func([]sharestatus.Result),
) {
	var results []sharestatus.Result
	for _, p := range partitions {
		result := sharestatus.Result{Topic: p.ID, Index: p.Partition}
		result.Status.DeadLetterError = "dlq.secret is full"
		results = append(results, result)
	}
	done(results)
}

// auditLines receives one line for each write.
type auditLines chan string

func (l auditLines) Write(b []byte) (int, error) {
	l <- string(b)
	return len(b), nil
}

func TestUnblockingAKeyIsAuditedAndAQuestionIsNot(t *testing.T) {
	b, lines := newBroker(t), make(auditLines, 10)
	b.enableShareGroups()
	o := b.Options
	o.Shares, o.Audit = answeringShares{&fakeShares{}}, audit.New(slog.New(slog.NewTextHandler(lines, nil)))
	defer o.Audit.Close()
	b.Handlers = New(o)
	c := b.dial(t)
	for _, action := range []string{"", sharestatus.Skip} {
		q := sharestatus.Query{Offset: new(int64(7)), Unblock: action}
		ask[*kmsg.ShareAcknowledgeResponse](c, 2, sharestatus.NewRequest("g", map[protocol.TopicID][]int32{idOf("t"): {1}}, q))
	}
	if len(lines) != 1 {
		t.Fatalf("the audit log has %d lines, want 1", len(lines))
	}
	if line := <-lines; !strings.Contains(line, `what="unblock offset 7 of t-1 for group g (skip)" outcome=OK`) {
		t.Errorf("the audit log has %s", line)
	}
}

func TestTheStatusNamesTheDeadLetterTopicOnlyToReadersOfTheGroupsConfigs(t *testing.T) {
	b := newBroker(t)
	b.enableShareGroups()
	o := b.Options
	o.Shares = answeringShares{&fakeShares{}}
	b.Handlers = New(o)
	c := b.dial(t)
	for _, want := range []string{"dlq.secret", "log has the cause"} {
		req := sharestatus.NewRequest("g", map[protocol.TopicID][]int32{idOf("t"): {1}}, sharestatus.Query{})
		resp := ask[*kmsg.ShareAcknowledgeResponse](c, 2, req)
		status, _ := tagged.Find(&resp.Topics[0].Partitions[0].UnknownTags, sharestatus.Tag)
		if !strings.Contains(string(status), want) {
			t.Errorf("got %s, want %q in it", status, want)
		}
		b.denyGroup(protocol.OpDescribeConfigs, "g")
	}
}
