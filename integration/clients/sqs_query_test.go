//go:build clients

package clients

import (
	"crypto/md5"
	"fmt"
	"os/exec"
	"strings"
	"testing"
)

// debianCLI speaks the Query protocol. An aws elsewhere on the PATH may be newer, and speak JSON.
const debianCLI = "/usr/bin/aws"

func TestSQSQueryProtocol(t *testing.T) {
	t.Run("open", func(t *testing.T) { startOpenSQS(t, sqsPrograms{}).useEveryAction(t) })
	t.Run("login", func(t *testing.T) { startSecuredSQS(t, sqsPrograms{}).useEveryAction(t) })
}

// awsSession runs each command at the next node.
type awsSession struct {
	t       *testing.T
	cluster sqsCluster
	node    int
}

func (s *awsSession) command(words string, args ...string) *exec.Cmd {
	s.node = (s.node + 1) % len(s.cluster.urls)
	cli := sqsProgram{debianCLI, "--endpoint-url", s.cluster.urls[s.node], "--output", "text", "sqs"}
	return s.cluster.command(s.t, s.node, cli, append(strings.Fields(words), args...)...)
}

func (s *awsSession) prints(want, words string, args ...string) string {
	s.t.Helper()
	got := standardOutput(s.t, s.command(words, args...))
	if !strings.Contains(got, want) {
		s.t.Fatalf("%s: want %q, got %q", words, want, got)
	}
	return got
}

func (s *awsSession) fails(want, words string) {
	s.t.Helper()
	if out, err := s.command(words).CombinedOutput(); err == nil || !strings.Contains(string(out), want) {
		s.t.Errorf("%s: want %s, got %v\n%s", words, want, err, out)
	}
}

func (c sqsCluster) useEveryAction(t *testing.T) {
	s := &awsSession{t: t, cluster: c}
	s.fails("<Code>AWS.SimpleQueueService.NonExistentQueue</Code>", "get-queue-url --queue-name orders-a --debug")
	dead := " --queue-url " + s.prints("/orders-dead", "create-queue --queue-name orders-dead")
	queue := " --queue-url " + s.prints("/orders-a",
		"create-queue --queue-name orders-a --attributes VisibilityTimeout=600 --tags a=1,b=2")
	s.prints("", "set-queue-attributes"+queue, "--attributes", fmt.Sprintf(`{"RedrivePolicy":%q}`,
		`{"deadLetterTargetArn":"arn:aws:sqs:eu-west-1:000000000000:orders-dead","maxReceiveCount":5}`))
	s.prints("600", "get-queue-attributes --attribute-names All --query Attributes.VisibilityTimeout"+queue)
	s.prints("/orders-a", "list-dead-letter-source-queues"+dead)
	s.prints("/orders-dead", "list-queues --page-size 1")
	s.prints("", "tag-queue --tags c=<3"+queue)
	s.prints("", "untag-queue --tag-keys a"+queue)
	s.prints("None\t2\t<3", "list-queue-tags --query Tags.[a,b,c]"+queue)
	s.fails("UnsupportedOperation", "add-permission --label a --aws-account-ids 1 --actions SendMessage"+queue)
	s.fails("UnsupportedOperation", "remove-permission --label a"+queue)
	s.useMessages(queue)
	s.prints("", "delete-queue"+queue)
	if c.ca != "" {
		s.fails("(AccessDenied)", "create-queue --queue-name foreign")
		s.cluster = c.with("AWS_SECRET_ACCESS_KEY=wrong")
		s.fails("(SignatureDoesNotMatch)", "list-queues")
		s.fails("(MissingAuthenticationToken)", "list-queues --no-sign-request")
	}
}

func (s *awsSession) useMessages(queue string) {
	const body = " grüße\r\n<&>+%\r"
	sums := s.prints(fmt.Sprintf("%x", md5.Sum([]byte(body))),
		"send-message --query [MD5OfMessageBody,MD5OfMessageAttributes]"+queue, "--message-body", body,
		"--message-attributes", `{"b":{"DataType":"Binary","BinaryValue":"AP8="}}`)
	received := s.prints("\t"+body+"\tAP8=\t1\t"+sums,
		"receive-message --wait-time-seconds 20 --attribute-names All --message-attribute-names All"+queue, "--query",
		"Messages[0].[ReceiptHandle,Body,MessageAttributes.b.BinaryValue,Attributes.ApproximateReceiveCount,"+
			"MD5OfBody,MD5OfMessageAttributes]")
	handle := strings.Fields(received)[0]
	batch := func(action, good, bad string) {
		s.prints("good\tbad\tTrue", action+" --query [Successful[0].Id,Failed[0].Id,Failed[0].SenderFault]"+queue,
			"--entries", "Id=good,"+good, "Id=bad,"+bad)
	}
	s.prints("", "change-message-visibility --visibility-timeout 700 --receipt-handle="+handle+queue)
	batch("change-message-visibility-batch", "VisibilityTimeout=800,ReceiptHandle="+handle, "ReceiptHandle=x")
	batch("delete-message-batch", "ReceiptHandle="+handle, "ReceiptHandle=x")
	s.prints("", "delete-message --receipt-handle="+handle+queue)
	batch("send-message-batch", "MessageBody=a", "MessageBody=b,DelaySeconds=901")
	s.prints("", "purge-queue"+queue)
	s.prints("None", "receive-message --query Messages"+queue)
}
