package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin/groupadmin"
	"ottla/internal/meta/lease"
	"ottla/internal/queue/sqs/api"
	"ottla/protocol"
	"ottla/protocol/audit"
	"ottla/protocol/config"
)

// directoryTest calls the actions on queues as one user at one node of a cluster that has ACLs.
type directoryTest struct {
	storageTestCluster
	nodes []*Node
	node  *Node
	user  string
	keyID string
	kafka *kgo.Client // of a super user
}

func withDirectory(t *testing.T, nodes int, test func(directoryTest)) {
	withPreparedDirectory(t, nodes, func(storageTestCluster) {}, test)
}

// withPreparedDirectory calls prepare before the first node starts.
func withPreparedDirectory(t *testing.T, nodes int, prepare func(storageTestCluster), test func(directoryTest)) {
	inStorageCluster(t, func(c storageTestCluster) {
		c.properties = map[string]string{
			config.AuthorizerClass: config.StandardAuthorizer, config.SuperUsers: "User:ANONYMOUS;User:root",
			"num.partitions": "3", "offsets.topic.num.partitions": "3",
			"share.coordinator.state.topic.num.partitions": "3",
		}
		prepare(c)
		d := directoryTest{storageTestCluster: c, user: "root"}
		for i := range nodes {
			d.nodes = append(d.nodes, c.start(i, ""))
		}
		time.Sleep(time.Duration(nodes-1) * 15 * time.Second) // until the quorum has grown
		d.kafka = c.client()
		test(d.at(0))
	})
}

func (d directoryTest) at(node int) directoryTest    { d.node = d.nodes[node]; return d }
func (d directoryTest) as(user string) directoryTest { d.user = user; return d }

func (d directoryTest) deadline() context.Context {
	ctx, cancel := context.WithTimeout(d.Context(), 25*time.Second)
	d.Cleanup(cancel)
	return ctx
}

func (d directoryTest) caller(action string) *api.Call {
	return &api.Call{Action: action, Region: "r", KeyID: d.keyID, User: audit.Client{
		Principal: protocol.Principal{Type: "User", Name: d.user}, Address: netip.MustParseAddrPort("10.0.1.1:1"),
	}}
}

// call returns "ok" and the response, or the error's code and message. In both directions, @ stands for the start
// of an ARN. A single quote in the parameters is a quote within a string.
func (d directoryTest) call(action, parameters string) string {
	c := d.caller(action)
	body := "{" + strings.NewReplacer("@", c.QueueARN(""), "'", `\"`).Replace(parameters) + "}"
	response, err := d.node.queues.Directory.Actions()[action](d.deadline(), c, []byte(body))
	if e, ok := errors.AsType[*api.Error](err); ok {
		return e.Code + ": " + e.Message
	} else if err != nil {
		return err.Error()
	}
	text, err := json.Marshal(response)
	d.check(err)
	return "ok " + strings.NewReplacer(c.QueueARN(""), "@", c.QueueURL(""), "", `\"`, "'").Replace(string(text))
}

func (d directoryTest) expect(action, parameters string, parts ...string) string {
	d.Helper()
	got := d.call(action, parameters)
	for _, part := range parts {
		if !strings.Contains(got, part) {
			d.Errorf("%s %s as %s:\n got %s\nwant %s", action, parameters, d.user, got, part)
		}
	}
	return got
}

func (d directoryTest) create(queue, attributes, want string) {
	d.Helper()
	d.expect("CreateQueue", fmt.Sprintf(`"QueueName":%q,"Attributes":{%s}`, queue, attributes), want)
}

func (d directoryTest) set(queue, attributes, want string) {
	d.Helper()
	d.expect("SetQueueAttributes", fmt.Sprintf(`"QueueUrl":%q,"Attributes":{%s}`, queue, attributes), want)
}

func (d directoryTest) has(queue string, attributes ...string) string {
	d.Helper()
	return d.expect("GetQueueAttributes", fmt.Sprintf(`"QueueUrl":%q,"AttributeNames":["All"]`, queue), attributes...)
}

func (d directoryTest) holds(queue string, visible int) {
	d.Helper()
	d.has(queue, fmt.Sprintf(`"ApproximateNumberOfMessages":"%d"`, visible))
}

func (d directoryTest) createWithCLI(spec groupadmin.QueueSpec) {
	d.Helper()
	_, err := groupadmin.CreateQueue(d.deadline(), d.kafka, spec)
	d.check(err)
}

func (d directoryTest) queue(name string) *api.Queue {
	d.Helper()
	q, err := d.node.queues.Directory.Find(d.deadline(), name)
	d.check(err)
	return q
}

// send sends each word of bodies, in one message group if the queue is FIFO.
func (d directoryTest) send(queue, bodies string, headers ...kmsg.Header) {
	d.Helper()
	q := d.queue(queue)
	for body := range strings.FieldsSeq(bodies) {
		m := api.Outgoing{Value: []byte(body)}
		m.Headers = append(headers, kmsg.Header{Key: api.IDHeader, Value: []byte(sentID)})
		if q.FIFO {
			m.Key, m.Headers = []byte("g"), append(m.Headers, kmsg.Header{Key: api.DeduplicationHeader, Value: m.Value})
		}
		d.check(d.node.queues.Sender.Send(d.deadline(), q, []api.Outgoing{m})[0].Err)
	}
}

// take receives the words of bodies in their order, and ends each lease with an action.
func (d directoryTest) take(queue, bodies string, action lease.Action) {
	d.Helper()
	q, demand := d.queue(queue), lease.Demand{Duration: time.Minute, MaxRecords: 1, MaxBytes: 1}
	for body := range strings.FieldsSeq(bodies) {
		got, err := d.node.queues.Receiver.Receive(d.deadline(), q, demand, 15*time.Second)
		if err != nil || len(got) != 1 || string(got[0].Value) != body ||
			!slices.ContainsFunc(got[0].Headers, func(h kmsg.Header) bool { return h.Key == api.IDHeader }) {
			d.Fatalf("%s: got %.300s and %v, want %.20s with an id", queue, fmt.Sprint(got), err, body)
		}
		changes := []lease.Change{{Receipt: got[0].Receipt, Action: action}}
		d.check(d.node.queues.Receiver.Change(d.deadline(), q, changes)[0])
	}
}

func (d directoryTest) grant(acls *kadm.ACLBuilder, ops ...kadm.ACLOperation) {
	d.Helper()
	acls.Operations(ops...).ResourcePatternType(kadm.ACLPatternLiteral)
	resp, err := kadm.NewClient(d.kafka).CreateACLs(d.deadline(), acls)
	d.check(err)
	d.check(resp[0].Err)
	synctest.Wait() // until the other nodes have the ACLs too
}

func (d directoryTest) wantTopicConfig(topic, name, want string) {
	d.Helper()
	if got := d.node.metadata.Image().Config(config.Topic, topic)[name]; got != want {
		d.Errorf("%s of topic %s is %q, want %q", name, topic, got, want)
	}
}

func redriveTo(queue string) string {
	return `"RedrivePolicy":"{'deadLetterTargetArn':'@` + queue + `','maxReceiveCount':1}"`
}
