package sqs

import (
	"maps"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/meta/lease"
	"ottla/internal/queue/sqs/api"
	"ottla/protocol"
	"ottla/protocol/queueheader"
)

const (
	fifo       = `'QueueUrl':'q.fifo',`
	everything = `'MessageAttributeNames':['All'],'MessageSystemAttributeNames':['All']`
)

func TestBadRequestsGetTheErrorsOfSQSAndChangeNothing(t *testing.T) {
	f, invalid := newFixture(t), api.InvalidParameterValue
	with := func(name, dataType, value string) string {
		return `'MessageBody':'x','MessageAttributes':{'` + name + `':{'DataType':'` + dataType + `','StringValue':'` +
			value + `'}}`
	}
	body := func(size int) string { return `'MessageBody':'` + strings.Repeat("x", size) + `'` }
	send := func(want api.Kind, cause, parameters string) { f.fails(want, cause, "SendMessage", parameters) }
	send(api.Serialization, "cannot be decoded", `'`)
	send(api.Serialization, "parameter DelaySeconds", `'DelaySeconds':'soon'`)
	send(api.MissingParameter, "QueueUrl", `'QueueUrl':''`)
	send(api.QueueDoesNotExist, "", `'QueueUrl':'other'`)
	send(api.MissingParameter, "MessageBody", ``)
	send(invalid, "1048576", body(1<<20+1))
	send(invalid, "The request has more", body(7<<20))
	for _, character := range []string{`\u0000`, `\ud800`, `\\ufffd\udc00`, `\uffff`} {
		send(api.InvalidMessageContents, "invalid character", `'MessageBody':'a`+character+`'`)
	}
	send(api.Serialization, "not valid UTF-8", "'MessageBody':'a\xff'")
	send(invalid, "<= 900", `'MessageBody':'x','DelaySeconds':901`)
	send(api.UnsupportedOperation, "no delays", `'MessageBody':'x','DelaySeconds':1`)
	send(invalid, "queue type", `'MessageBody':'x','MessageDeduplicationId':'d'`)
	send(invalid, "MessageGroupId", `'MessageBody':'x','MessageGroupId':'a b'`)
	send(api.MissingParameter, "MessageGroupId", fifo+`'MessageBody':'x'`)
	send(invalid, "ContentBasedDeduplication", fifo+`'MessageBody':'x','MessageGroupId':'g'`)
	for _, name := range []string{"", "a..b", "a.", "a b", "Aws.x"} {
		send(invalid, "name", with(name, "String", "v"))
	}
	send(invalid, "the type", with("a", "Text", "v"))
	send(invalid, "non-empty", with("a", "Binary", "v"))
	send(invalid, "decimal", with("a", "Number", "0x1p2"))
	send(api.InvalidMessageContents, "base64", with(encodingAttribute, "String", "base64"))

	f.fails(api.BatchRequestTooLong, "1048577", "SendMessageBatch",
		`'Entries':[{'Id':'a',`+body(1<<20)+`},{'Id':'b',`+body(1)+`}]`)
	for _, action := range []string{"SendMessageBatch", "DeleteMessageBatch", "ChangeMessageVisibilityBatch"} {
		f.fails(api.EmptyBatchRequest, action, action, ``)
		f.fails(api.TooManyEntries, "11", action, `'Entries':[{}`+strings.Repeat(",{}", 10)+`]`)
		f.fails(api.InvalidBatchEntryID, "", action, `'Entries':[{'Id':'a.b'}]`)
		f.fails(api.BatchEntryIDsNotDistinct, "", action, `'Entries':[{'Id':'a'},{'Id':'a'}]`)
	}
	f.fails(invalid, "MaxNumberOfMessages", "ReceiveMessage", `'MaxNumberOfMessages':0`)
	f.fails(invalid, "<= 20", "ReceiveMessage", `'WaitTimeSeconds':21`)
	f.fails(invalid, "<= 43200", "ReceiveMessage", `'VisibilityTimeout':-1`)
	f.fails(api.MissingParameter, "VisibilityTimeout", "ChangeMessageVisibility", `'ReceiptHandle':'x'`)
	foreign := newHandle(lease.Receipt{Partition: protocol.TopicIDPartition{ID: protocol.TopicID{1}}})
	for _, handle := range []string{"x", `\n`, foreign} {
		f.fails(api.ReceiptHandleIsInvalid, "", "DeleteMessage", `'ReceiptHandle':'`+handle+`'`)
	}
	f.fails(api.InvalidAction, "Publish", "Publish", ``)
	if len(f.ready)+len(f.changes) > 0 || f.requests.used.Used() != 0 {
		t.Errorf("%d records and %d changes reached the cluster, or memory is held", len(f.ready), len(f.changes))
	}
}

func TestAMessageArrivesAsItWasSent(t *testing.T) {
	f := newFixture(t)
	sent := f.call("SendMessage", `'MessageBody':'<\uFFFD\ud83d\ude00\r>','MessageGroupId':'g','DelaySeconds':0,
		'MessageAttributes':{'n':{'DataType':'Number.kg','StringValue':'1.50'},
		'b':{'DataType':'Binary','BinaryValue':'aGk='},'s':{'DataType':'String','StringValue':'é'}}`)
	m := f.receiveOne(everything)
	want := attributes{
		"n": {"Number.kg", text("1.50"), nil}, "b": {"Binary", nil, []byte("hi")}, "s": {"String", text("é"), nil},
	}
	if string(m.Body) != "<\ufffd\U0001f600\r>" || !reflect.DeepEqual(m.MessageAttributes, want) ||
		m.MessageID != sent.MessageID || m.MD5OfBody != sent.MD5OfMessageBody ||
		m.Attributes["SenderId"] != "ada" || m.Attributes["MessageGroupId"] != "g" {
		t.Errorf("sent %+v, received %+v", sent, m)
	}
	checksum := digest([]byte("\x00\x00\x00\x01b\x00\x00\x00\x06Binary\x02\x00\x00\x00\x02hi" +
		"\x00\x00\x00\x01n\x00\x00\x00\x09Number.kg\x01\x00\x00\x00\x041.50" +
		"\x00\x00\x00\x01s\x00\x00\x00\x06String\x01\x00\x00\x00\x02é"))
	if sent.MD5OfMessageAttributes != checksum || m.MD5OfMessageAttributes != checksum {
		t.Errorf("checksums %s and %s, want %s", sent.MD5OfMessageAttributes, m.MD5OfMessageAttributes, checksum)
	}
}

func TestAnyKafkaRecordBecomesAMessage(t *testing.T) {
	f := newFixture(t)
	r := lease.Record{Key: []byte{0}, Value: []byte{0, 0xff}, Headers: []kmsg.Header{
		{Key: "x.raw", Value: []byte{1}}, {Key: "x.null"}, {Key: "y", Value: []byte("unasked")}, {Key: "x\xff"},
		{Key: api.TypesHeader, Value: []byte(`{"x.raw":"Number"}`)}, {Key: api.IDHeader, Value: []byte("no UUID")},
	}}
	f.ready = []lease.Record{r, r, {}}
	m := f.receiveOne(`'MessageAttributeNames':['x.*'],'AttributeNames':['MessageGroupId']`)
	want := attributes{
		"x.raw": {"Binary", nil, []byte{1}}, "x.null": {"String", text{}, nil},
		encodingAttribute: {"String", text("base64"), nil},
	}
	if string(m.Body) != "AP8=" || !reflect.DeepEqual(m.MessageAttributes, want) ||
		!maps.Equal(m.Attributes, map[string]string{"MessageGroupId": "AA=="}) {
		t.Errorf("got %+v", m)
	}
	if again := f.receiveOne(``); again.MessageID != m.MessageID || len(again.MessageAttributes) != 1 {
		t.Errorf("the second delivery has another id, or no mark of its encoding: %+v", again)
	}
	if tombstone := f.receiveOne(everything); len(tombstone.Body) > 0 {
		t.Errorf("a null value has the body %q", tombstone.Body)
	}
	f.call("SendMessage", `'MessageBody':'AP8=',
		'MessageAttributes':{'ottla.encoding':{'DataType':'String','StringValue':'base64'}}`)
	if !slices.Equal(f.ready[0].Value, r.Value) {
		t.Errorf("the forwarded message has the value %q", f.ready[0].Value)
	}
}

func TestABatchFailsByEntryUnlessTheClusterFailsAll(t *testing.T) {
	f := newFixture(t)
	r := f.call("SendMessageBatch", `'Entries':[{'Id':'bad','MessageBody':'\u0001'},{'Id':'good','MessageBody':'x'}]`)
	if len(r.Failed) != 1 || r.Failed[0].ID != "bad" || !r.Failed[0].SenderFault || len(f.ready) != 1 ||
		len(r.Successful) != 1 || r.Successful[0].ID != "good" || r.Successful[0].MD5OfMessageBody != digest([]byte("x")) {
		t.Errorf("got %+v", r)
	}
	f.failure = kerr.NotEnoughReplicas
	f.fails(api.ServiceUnavailable, "NOT_ENOUGH_REPLICAS", "SendMessageBatch", `'Entries':[{'Id':'a','MessageBody':'x'}]`)
}

func TestEveryActionChecksTheACLsAndHidesWhetherTheQueueExists(t *testing.T) {
	f := newFixture(t)
	for action := range f.actions {
		for _, queue := range []string{``, `'QueueUrl':'other'`} {
			f.denied = protocol.ResourceTopic
			f.fails(api.AccessDenied, "on the topic", action, queue)
			if f.denied = protocol.ResourceGroup; !strings.HasPrefix(action, "Send") {
				f.fails(api.AccessDenied, "Read on the group", action, queue)
			}
		}
	}
}

func TestMessagesThatCannotBeSentAreGivenBack(t *testing.T) {
	for want, meanwhile := range map[api.Kind]func(*fixture){
		api.AccessDenied:         func(f *fixture) { f.denied = protocol.ResourceTopic },
		api.InvalidClientTokenID: func(f *fixture) { f.loginErr = api.InvalidClientTokenID.Errorf("deleted") },
		api.RequestThrottled:     func(f *fixture) { f.responses.tryAcquire(1 << 30) },
	} {
		f := newFixture(t)
		f.ready, f.inReceive = []lease.Record{{Value: make([]byte, 1<<20)}}, func() { meanwhile(f) }
		f.fails(want, "", "ReceiveMessage", ``)
		if !slices.Equal(f.changes, []lease.Change{{Action: lease.Return}}) {
			t.Errorf("%s: the changes are %+v", want.Code, f.changes)
		}
	}
}

func TestOnlyAPurgeThatSucceedsForgetsDeduplicationIDs(t *testing.T) {
	f := newFixture(t)
	f.call("PurgeQueue", fifo)
	f.failure = kerr.LeaderNotAvailable
	if f.fails(api.ServiceUnavailable, "", "PurgeQueue", fifo); f.forgets != 1 {
		t.Errorf("the ids were forgotten %d times", f.forgets)
	}
}

func TestAUserBeyondAQuotaIsThrottled(t *testing.T) {
	f := newFixture(t)
	f.quotaWait = time.Minute
	f.fails(api.RequestThrottled, "quota", "SendMessage", `'MessageBody':'x'`)
	f.fails(api.RequestThrottled, "quota", "ReceiveMessage", ``)
}

func TestARepeatedAttemptGetsTheMessagesThatItStillHolds(t *testing.T) {
	f := newFixture(t)
	f.ready = []lease.Record{{Value: []byte("1")}, {Value: []byte("2")}, {Value: []byte("3")}}
	body := func(id string) string {
		return string(f.receiveOne(fifo + `'ReceiveRequestAttemptId':'` + id + `'`).Body)
	}
	got := body("a") + body("b") + body("a")
	f.failure = lease.ErrFinished
	if got += body("a"); got != "1213" {
		t.Errorf("the bodies are %s", got)
	}
}

func TestTheBrokersHeadersAreNoAttributes(t *testing.T) {
	f := newFixture(t)
	for _, name := range []string{
		api.SenderHeader, queueheader.DeadLetterTopic, queueheader.RedriveGroup, queueheader.CopyOmitted,
	} {
		f.fails(api.InvalidParameterValue, "reserved", "SendMessage",
			`'MessageBody':'x','MessageAttributes':{'`+name+`':{'DataType':'String','StringValue':'v'}}`)
		f.ready = []lease.Record{{Headers: []kmsg.Header{{Key: name, Value: []byte("v")}}}}
		if m := f.receiveOne(everything); len(m.MessageAttributes) > 0 {
			t.Errorf("the receiver sees %s", name)
		}
	}
}

func TestACorruptHandleReachesNoLeader(t *testing.T) {
	f, handle := newFixture(t), newHandle(lease.Receipt{Offset: 7, Seal: 9})
	for i := range handle {
		for _, corrupt := range []string{handle[:i+1], handle[:i] + "B" + handle[i+1:], handle[:i] + `\n` + handle[i:]} {
			if corrupt != handle {
				f.fails(api.ReceiptHandleIsInvalid, "", "DeleteMessage", `'ReceiptHandle':'`+corrupt+`'`)
			}
		}
	}
	f.call("DeleteMessage", `'ReceiptHandle':'`+handle+`'`)
	if !slices.Equal(f.changes, []lease.Change{{Receipt: lease.Receipt{Offset: 7, Seal: 9}}}) {
		t.Errorf("the changes are %+v", f.changes)
	}
}

func TestARequestCannotTakeMoreMemoryThanItNeeds(t *testing.T) {
	f := newFixture(t)
	f.fails(api.InvalidParameterValue, "16384 bytes", "ReceiveMessage", `'x':0`+strings.Repeat(" ", freeBytes))
	f.fails(api.InvalidParameterValue, "JSON values", "SendMessageBatch",
		`'x':'\'\\','Entries':[{}`+strings.Repeat(",{}", maxValues)+`]`)
	if r := f.call("SendMessage", `'MessageBody':'\'`+strings.Repeat(",", maxValues)+`'`); r.Type != "" {
		t.Errorf("a body of commas: %s", r.Message)
	}
}

func TestEveryActionOnMessagesIsAWrite(t *testing.T) {
	f := newFixture(t)
	f.o.Ready = func(write bool) error { return api.UnsupportedOperation.Errorf("write: %t", write) }
	for action := range f.actions {
		f.fails(api.UnsupportedOperation, "write: true", action, ``)
	}
	f.actions["ListQueues"] = f.actions["PurgeQueue"]
	f.fails(api.UnsupportedOperation, "write: false", "ListQueues", ``)
}

func TestSendersLeaveMemoryForReceivers(t *testing.T) {
	f := newFixture(t)
	f.requests.tryAcquire(1 << 30)
	for range 3 { // each response gives its memory back
		f.ready = []lease.Record{{Value: []byte(strings.Repeat("x", 1<<20))}}
		f.receiveOne(``)
	}
}

func FuzzActions(z *testing.F) {
	z.Add(`'MessageBody':'x','MessageAttributes':{'a':{'DataType':'Number','StringValue':'1'}}`)
	z.Add(fifo + `'Entries':[{'Id':'a','ReceiptHandle':'AQ','VisibilityTimeout':1,'MessageGroupId':'g'}],` + everything)
	z.Fuzz(func(t *testing.T, parameters string) {
		f := newFixture(t)
		for _, action := range slices.Backward(slices.Sorted(maps.Keys(f.actions))) { // the sends come first
			if r := f.call(action, parameters); r.Type == api.InternalFailure.Type {
				t.Errorf("%s: %s", action, r.Message)
			}
		}
	})
}

func TestAnUnavailableNodeClosesTheConnection(t *testing.T) {
	for status, want := range map[int]string{200: "", 400: "", 503: "close"} {
		w := httptest.NewRecorder()
		if respond(w, status, nil); w.Header().Get("Connection") != want {
			t.Errorf("status %d: %v", status, w.Header())
		}
	}
}

func TestADiskErrorShowsNoPath(t *testing.T) {
	f := newFixture(t)
	f.failure = protocol.Errorf(kerr.KafkaStorageError, "the disk of /data is nearly full")
	r := f.call("SendMessage", `'MessageBody':'x'`)
	if r.Type != api.ServiceUnavailable.Type || strings.Contains(r.Message, "/data") {
		t.Errorf("got %+v", r)
	}
}
