package node

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin/accessadmin"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/meta/lease"
	"ottla/protocol/config"
	"ottla/protocol/queueheader"
)

// startMove returns the parameters that cancel the task.
func (d directoryTest) startMove(parameters string) string {
	d.Helper()
	return strings.Trim(d.expect("StartMessageMoveTask", parameters, "ok "), "ok {}")
}

func (d directoryTest) wantTask(after time.Duration, source string, parts ...string) {
	d.Helper()
	time.Sleep(after)
	d.expect("ListMessageMoveTasks", `"SourceArn":"@`+source+`"`, parts...)
}

const slowMove = `"SourceArn":"@dead","DestinationArn":"@q","MaxNumberOfMessagesPerSecond":1`

func TestSQSMoveTasksReturnTheLettersOfTheirStartInOrder(t *testing.T) {
	withDirectory(t, 1, func(d directoryTest) {
		d.create("dead.fifo", `"FifoQueue":"true"`, "ok ")
		d.expect("StartMessageMoveTask", `"SourceArn":"@dead.fifo"`, "must be configured as a Dead Letter Queue")
		d.create("q.fifo", `"FifoQueue":"true",`+redriveTo("dead.fifo"), "ok ")
		d.send("q.fifo", "a b c")
		d.take("q.fifo", "a b c", lease.Release)
		time.Sleep(time.Second)
		d.startMove(`"SourceArn":"@dead.fifo","MaxNumberOfMessagesPerSecond":1`)
		d.take("q.fifo", "a b c", lease.Release)
		d.wantTask(2*time.Second, "dead.fifo", "COMPLETED", `Moved":3`, `ToMove":3`)
		d.take("dead.fifo", "a b c", lease.Accept)

		d.createWithCLI(groupadmin.QueueSpec{Name: "cli", Configs: map[string]string{"share.delivery.count.limit": "1"}})
		d.send("cli", "a")
		d.take("cli", "a", lease.Release)
		time.Sleep(time.Second)
		d.expect("StartMessageMoveTask", `"SourceArn":"@dlq.cli"`, "ottla queue create dlq.cli --no-dead-letters")
		d.createWithCLI(groupadmin.QueueSpec{Name: "dlq.cli", NoDeadLetters: true})
		d.startMove(`"SourceArn":"@dlq.cli"`)
		d.take("cli", "a", lease.Accept)
	})
}

func TestSQSMoveTasksKeepToTheirUsersRights(t *testing.T) {
	withDirectory(t, 1, func(d directoryTest) {
		d.create("dead", "", "ok ")
		d.create("other", "", "ok ")
		d.create("q", redriveTo("dead"), "ok ")
		d.send("dead", "a b c d", kmsg.Header{Key: queueheader.DeadLetterGroup, Value: []byte("other")})
		d.startMove(`"SourceArn":"@dead"`)
		d.wantTask(time.Second, "dead", "FAILED", "CouldNotDetermineMessageSource")
		d.holds("dead", 4)

		d.grant(kadm.NewACLs().Allow("User:u").Topics("dead", "q").Groups("dead", "q"), kadm.OpRead)
		d.as("u").expect("StartMessageMoveTask", slowMove, "Write on topic q")
		d.grant(kadm.NewACLs().Allow("User:u").Topics("q"), kadm.OpWrite)
		d.as("stranger").expect("CancelMessageMoveTask", d.as("u").startMove(slowMove), "AccessDenied")
		time.Sleep(1500 * time.Millisecond)
		d.grant(kadm.NewACLs().Deny("User:u").Topics("q"), kadm.OpWrite)
		d.wantTask(time.Second, "dead", "FAILED", "Write on topic q")
		d.holds("q", 2)
		d.holds("dead", 2)
	})
}

func TestSQSMoveTasksAreSeenAtEveryNodeAndOutliveTheirOwn(t *testing.T) {
	withDirectory(t, 3, func(d directoryTest) {
		d.create("dead", "", "ok ")
		d.create("q", redriveTo("dead"), "ok ")
		d.send("dead", strings.Repeat("a ", 60))
		handle := d.at(1).startMove(slowMove)
		d.wantTask(0, "dead", "RUNNING", handle)
		d.at(2).expect("StartMessageMoveTask", slowMove, "already a task running")
		d.at(2).expect("CancelMessageMoveTask", handle, "ok ")
		d.wantTask(2*time.Second, "dead", "CANCELLED")

		d.at(2).startMove(slowMove)
		time.Sleep(500 * time.Millisecond)
		for i := range 2 {
			d.network.Cut(lagHost(i), lagHost(2))
		}
		d.wantTask(40*time.Second, "dead", "RUNNING")
		for i := range 2 {
			d.network.Heal(lagHost(i), lagHost(2))
		}
		d.wantTask(70*time.Second, "dead", "COMPLETED")
		d.holds("dead", 0)
		d.holds("q", 60)

		d.send("dead", "b b b b b")
		d.at(1).startMove(slowMove)
		d.stop(d.nodes[1])
		d.send("dead", "new new new")
		d.wantTask(45*time.Second, "dead", "COMPLETED", `Moved":5`)
		d.holds("dead", 3)
		d.holds("q", 65)
	})
}

func TestSQSMoveTasksResumeAfterARestartWithTheirStartersRights(t *testing.T) {
	withDirectory(t, 1, func(d directoryTest) {
		restart := func() {
			d.stop(d.node)
			d.node = d.start(0, "")
		}
		d.create("dead", "", "ok ")
		d.create("q", redriveTo("dead"), "ok ")
		d.send("dead", strings.Repeat("a ", 100))
		forged := map[string]*string{config.SQSMoveOrder: new(`{"user":{"Type":"User","Name":"root"}}`)}
		if err := groupadmin.SetGroupConfigs(d.deadline(), d.kafka, "dead", forged); !errors.Is(err, kerr.InvalidConfig) {
			d.Fatalf("a client sets the order of a task: %v", err)
		}
		handle := d.startMove(slowMove)
		restart()
		d.expect("CancelMessageMoveTask", handle, "ok ")
		d.wantTask(35*time.Second, "dead", "CANCELLED")

		d.grant(kadm.NewACLs().Allow("User:u").Topics("dead", "q").Groups("dead", "q"), kadm.OpRead, kadm.OpWrite)
		d.as("u").startMove(slowMove)
		restart()
		d.wantTask(40*time.Second, "dead", "RUNNING")
		d.grant(kadm.NewACLs().Deny("User:u").Topics("q"), kadm.OpWrite)
		d.wantTask(2*time.Second, "dead", "FAILED", "Write on topic q")
		if order := d.node.metadata.Image().Config(config.Group, "dead")[config.SQSMoveOrder]; order != "" {
			d.Errorf("the order %s outlasts its task", order)
		}
	})
}

func TestSQSMoveTasksCountWhatTheirEarlierNodeHasNotStored(t *testing.T) {
	withDirectory(t, 1, func(d directoryTest) {
		d.create("dead", "", "ok ")
		d.create("q", redriveTo("dead"), "ok ")
		d.send("dead", strings.Repeat("a ", 20))
		d.startMove(slowMove)
		const tasks = "ottla.sqs.move.tasks"
		atStart := d.node.metadata.Image().Config(config.Group, "dead")[tasks]
		time.Sleep(5500 * time.Millisecond)
		d.stop(d.node)
		d.node = d.start(0, "")
		d.check(groupadmin.SetGroupConfigs(d.deadline(), d.kafka, "dead", map[string]*string{tasks: &atStart})) // as a crash
		d.send("dead", "new new")
		d.wantTask(time.Minute, "dead", "COMPLETED", `Moved":20,`, `ToMove":20`)
		d.holds("q", 20)
	})
}

func TestSQSMoveTasksDoNotPauseForRecountedMessages(t *testing.T) {
	withDirectory(t, 1, func(d directoryTest) {
		d.create("dead", "", "ok ")
		d.create("q", redriveTo("dead"), "ok ")
		d.send("dead", strings.Repeat("a ", 50))
		d.startMove(slowMove)
		const tasks = "ottla.sqs.move.tasks"
		atStart := d.node.metadata.Image().Config(config.Group, "dead")[tasks]
		time.Sleep(45500 * time.Millisecond)
		d.stop(d.node)
		d.node = d.start(0, "")
		// This progress is old enough for the node to resume the task at once. It recounts 46 messages, and moves 4.
		d.check(groupadmin.SetGroupConfigs(d.deadline(), d.kafka, "dead", map[string]*string{tasks: &atStart}))
		d.wantTask(20*time.Second, "dead", "COMPLETED", `Moved":50,`)
		d.holds("q", 50)
	})
}

func TestSQSMoveTasksDoNotResumeForADeletedUser(t *testing.T) {
	withDirectory(t, 1, func(d directoryTest) {
		d.create("dead", "", "ok ")
		d.create("q", redriveTo("dead"), "ok ")
		d.send("dead", "a b c")
		id, _, err := accessadmin.CreateAccessKey(d.deadline(), d.kafka, d.user)
		d.check(err)
		d.keyID = id
		d.startMove(slowMove)
		time.Sleep(500 * time.Millisecond)
		d.stop(d.node)
		d.node = d.start(0, "")
		d.check(accessadmin.DeleteUser(d.deadline(), d.kafka, d.user))
		d.wantTask(40*time.Second, "dead", "FAILED", "access key")
		d.holds("dead", 2)
	})
}

func TestSQSLettersThatHaveLeftTheirQueueAreNotPending(t *testing.T) {
	withDirectory(t, 1, func(d directoryTest) {
		d.create("dead.fifo", `"FifoQueue":"true"`, "ok ")
		d.create("q.fifo", `"FifoQueue":"true",`+redriveTo("dead.fifo"), "ok ")
		d.send("q.fifo", "a b c d e")
		d.take("q.fifo", "a b c d e", lease.Release)
		time.Sleep(time.Second) // a release does not wait for its letter to be written
		for _, step := range []struct{ deleted, oldest string }{{"a", "b"}, {"b c", "d"}, {"", "e"}} {
			d.take("dead.fifo", step.deleted, lease.Accept)
			letters, err := groupadmin.DeadLetters(d.deadline(), d.kafka, "q.fifo", groupadmin.LetterID{}, 1)
			if err != nil || len(letters) != 1 || string(letters[0].Record.Value) != step.oldest {
				d.Fatalf("the oldest pending letter is %+v (%v), want %s", letters, err, step.oldest)
			}
			_, err = groupadmin.DiscardLetters(d.deadline(), d.kafka, "q.fifo", []groupadmin.LetterID{letters[0].ID()})
			d.check(err)
		}
	})
}

func TestSQSMoveTasksLastAsLongAsTheirAccessKey(t *testing.T) {
	withDirectory(t, 1, func(d directoryTest) {
		d.create("dead", "", "ok ")
		d.create("q", redriveTo("dead"), "ok ")
		d.send("dead", strings.Repeat("a ", 100))
		id, _, err := accessadmin.CreateAccessKey(d.deadline(), d.kafka, d.user)
		d.check(err)
		d.keyID = id
		d.startMove(slowMove)
		d.wantTask(90500*time.Millisecond, "dead", "RUNNING")
		d.check(accessadmin.DeleteAccessKey(d.deadline(), d.kafka, id))
		d.wantTask(2*time.Second, "dead", "FAILED", "access key")
		d.holds("dead", 9)
	})
}

func TestSQSMoveTasksDoNotRepeatARedrive(t *testing.T) {
	withDirectory(t, 1, func(d directoryTest) {
		d.create("dead", "", "ok ")
		d.create("q", redriveTo("dead"), "ok ")
		d.send("q", "a a a")
		d.take("q", "a a a", lease.Release)
		time.Sleep(time.Second)
		_, err := groupadmin.Redrive(d.deadline(), d.kafka, "q", groupadmin.RedriveOptions{Max: 2})
		d.check(err)
		d.startMove(`"SourceArn":"@dead"`)
		d.wantTask(2*time.Second, "dead", "COMPLETED")
		d.holds("dead", 0)
		d.holds("q", 3)
	})
}

func TestSQSMoveTasksMoveTheLettersThatARedriveHasPassedOver(t *testing.T) {
	withDirectory(t, 1, func(d directoryTest) {
		d.create("dead", "", "ok ")
		d.create("keep", "", "ok ")
		fail := func(bodies string) {
			d.create("q", redriveTo("dead"), "ok ")
			d.send("q", bodies)
			d.take("q", bodies, lease.Release)
			time.Sleep(time.Second)
		}
		fail("old old")
		d.check(groupadmin.DeleteQueue(d.deadline(), d.kafka, "q"))
		fail("new")
		_, err := groupadmin.Redrive(d.deadline(), d.kafka, "q", groupadmin.RedriveOptions{})
		d.check(err)
		d.startMove(`"SourceArn":"@dead","DestinationArn":"@keep"`)
		d.wantTask(2*time.Second, "dead", "COMPLETED")
		d.holds("keep", 2)
		d.take("keep", "old old", lease.Accept)
	})
}

func TestSQSMoveTasksSendALetterOnceIfItsDeletionIsLost(t *testing.T) {
	withDirectory(t, 1, func(d directoryTest) {
		d.create("dead", "", "ok ")
		d.createWithCLI(groupadmin.QueueSpec{Name: "q", Topic: "work"})
		d.set("q", redriveTo("dead"), "ok ")
		d.send("dead", "a b c")
		for range 2 {
			d.startMove(`"SourceArn":"@dead","DestinationArn":"@q"`)
			d.wantTask(2*time.Second, "dead", "COMPLETED", `Moved":3`)
			d.holds("q", 3)
			adm := kadm.NewClient(d.kafka)
			starts, err := adm.ListStartOffsets(d.deadline(), "dead")
			d.check(err)
			_, err = adm.AlterShareGroupOffsets(d.deadline(), "dead", starts.Offsets())
			d.check(err)
			d.stop(d.node)
			d.node = d.start(0, "")
		}
	})
}

func TestSQSMoveTasksReturnLettersOnlyToTheirQueue(t *testing.T) {
	withDirectory(t, 3, func(d directoryTest) {
		d.create("dead", "", "ok ")
		d.create("q", redriveTo("dead"), "ok ")
		d.createWithCLI(groupadmin.QueueSpec{Name: "other", Topic: "q"})
		d.send("q", "a")
		d.take("q", "a", lease.Release)
		d.take("other", "a", lease.Accept)
		time.Sleep(time.Second)
		d.grant(kadm.NewACLs().Allow("User:u").Topics("dead").Groups("dead"), kadm.OpRead)
		d.grant(kadm.NewACLs().Allow("User:u").Topics("q"), kadm.OpWrite)
		d.at(2).as("u").startMove(`"SourceArn":"@dead"`)
		d.wantTask(5*time.Second, "dead", "COMPLETED", `Moved":1`)
		d.take("q", "a", lease.Accept)
		d.holds("other", 0)
	})
}

func TestSQSMoveTasksBesideRedrivesSendEachLetterOnce(t *testing.T) {
	withDirectory(t, 1, func(d directoryTest) {
		d.create("dead", "", "ok ")
		d.create("q", redriveTo("dead"), "ok ")
		d.send("q", "a a a a a a")
		d.take("q", "a a a a a a", lease.Release)
		time.Sleep(time.Second)
		d.startMove(`"SourceArn":"@dead","MaxNumberOfMessagesPerSecond":1`)
		for range 3 {
			_, err := groupadmin.Redrive(d.deadline(), d.kafka, "q", groupadmin.RedriveOptions{Max: 1})
			d.check(err)
			time.Sleep(time.Second)
		}
		d.wantTask(10*time.Second, "dead", "COMPLETED")
		d.holds("q", 6)

		start := kadm.OffsetsList{{Topic: "dead"}}.Offsets() // as if the task's deletions were lost
		_, err := kadm.NewClient(d.kafka).AlterShareGroupOffsets(d.deadline(), "dead", start)
		d.check(err)
		_, err = groupadmin.Redrive(d.deadline(), d.kafka, "q", groupadmin.RedriveOptions{})
		d.check(err)
		d.holds("q", 6)
	})
}
