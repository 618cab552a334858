package sqs

import (
	"context"
	"encoding/xml"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/httpserver"
	"ottla/internal/meta/lease"
	"ottla/internal/queue/sqs/api"
	"ottla/internal/queue/sqs/sigv4"
)

const queuePath = "/" + api.Account + "/q"

func formRequest(method, target, body string) *http.Request {
	r := httptest.NewRequest(method, target, strings.NewReader(body))
	r.Header.Set("Content-Type", formType+"; charset=utf-8")
	return r
}

// post sends a form to the URL of the queue q, and expects valid XML that has these parts.
func (f *fixture) post(body string, parts ...string) []byte {
	f.t.Helper()
	w := httptest.NewRecorder()
	f.ServeHTTP(w, formRequest(http.MethodPost, queuePath, body))
	lacks := func(part string) bool { return !strings.Contains(w.Body.String(), part) }
	if err := xml.Unmarshal(w.Body.Bytes(), new(struct{})); err != nil || slices.ContainsFunc(parts, lacks) {
		f.t.Errorf("%.200s: want %q, got %v: %.2000s", body, parts, err, w.Body)
	}
	return w.Body.Bytes()
}

func TestABodySurvivesFormAndXML(t *testing.T) {
	f := newFixture(t)
	for _, body := range []string{" a\r\nb\r\t<&>]]>'\"+%;\u0085\ufffd\U0001f600 ", strings.Repeat("&", 1<<20)} {
		f.post("Action=SendMessage&MessageBody="+url.QueryEscape(body), digest([]byte(body)))
		var got struct {
			Body string `xml:"ReceiveMessageResult>Message>Body"`
		}
		if err := xml.Unmarshal(f.post("Action=ReceiveMessage", digest([]byte(body))), &got); got.Body != body {
			t.Errorf("%.50q arrived as %.50q: %v", body, got.Body, err)
		}
	}
	f.post("Action=ReceiveMessage", "<ReceiveMessageResult></ReceiveMessageResult>")
	f.post("Action=SendMessage&MessageBody="+strings.Repeat(",", maxValues), "<MessageId>")
	f.post("Action=PurgeQueue", `/"><ResponseMetadata><RequestId>`)
	if f.requests.used.Used()+f.responses.used.Used() != 0 {
		t.Error("memory is still held")
	}
}

func TestARecordThatXMLCannotHoldArrivesInBase64(t *testing.T) {
	f := newFixture(t)
	f.ready = []lease.Record{{
		Key: []byte{0}, Value: []byte("\uffff"), Headers: []kmsg.Header{{Key: "<", Value: []byte{1}}, {Key: "null"}},
	}}
	f.post("Action=ReceiveMessage&AttributeName=All&MessageAttributeName.1=All",
		"<Body>77+/</Body><MD5OfBody>"+digest([]byte("77+/")), "<StringValue></StringValue>",
		"<Attribute><Name>MessageGroupId</Name><Value>AA==</Value></Attribute>",
		"<MessageAttribute><Name>&lt;</Name><Value><DataType>Binary</DataType><BinaryValue>AQ==</BinaryValue></Value>")
}

func TestIndexesOnlyOrderTheEntriesOfABatch(t *testing.T) {
	f := newFixture(t)
	expand := strings.NewReplacer("#", "&SendMessageBatchRequestEntry.", "@", "MessageAttribute.7.")
	f.post(expand.Replace("Action=SendMessageBatch#99999999999.Id=c#99999999999.MessageBody=3#10.Id=b#10.MessageBody=2"+
		"#2.Id=a#2.MessageBody=1#2.@Name=n#2.@Value.DataType=Binary#2.@Value.BinaryValue=AP8%3D#3.Id=bad"),
		"<SendMessageBatchResultEntry><Id>a</Id>", "<BatchResultErrorEntry><Id>bad</Id><SenderFault>true<")
	first := f.receiveOne(everything)
	got := slices.Concat(first.MessageAttributes["n"].BinaryValue, first.Body, f.ready[0].Value, f.ready[1].Value)
	if string(got) != "\x00\xff123" {
		t.Errorf("got %q", got)
	}
}

func TestEachSpellingOfATagIsRead(t *testing.T) {
	type tags struct{ Tags map[string]string }
	f := newFixture(t)
	f.actions["Echo"] = api.NewAction(func(_ context.Context, _ *api.Call, r *tags) (*tags, error) { return r, nil })
	for _, item := range []string{"&Tag.1.", "&Tags.1.", "&Tag."} {
		f.post("Action=Echo"+item+"Key=k"+item+"Value=", "<EchoResult><Tag><Key>k</Key><Value></Value></Tag></")
	}
}

func TestBadFormsGetErrorsInXMLAndChangeNothing(t *testing.T) {
	const send, item = "Action=SendMessage&MessageBody=x", "&MessageAttribute.1."
	const attribute = item + "Name=a" + item + "Value.DataType=String" + item + "Value.StringValue=v"
	f := newFixture(t)
	for kind, bodies := range map[api.Kind][]string{
		api.MissingAction:          {"", "{}"},
		api.InvalidAction:          {"Action=", "Action=<%00"},
		api.QueueDoesNotExist:      {send + "&QueueUrl=other"},
		api.InvalidMessageContents: {send + "%00", send + "%ff"},
		api.MissingParameter:       {send + item + "Name=a", send + item + "Value.DataType=String"},
		api.EmptyBatchRequest:      {"Action=SendMessageBatch&Entries="},
		api.MalformedQueryString: {
			send + "%", send + "&MessageBody=y", send + "&Action=PurgeQueue", send + "&MessageAttribute.-1.Name=a",
			send + "&MessageAttribute." + strings.Repeat("9", 30), send + "&DelaySeconds" + strings.Repeat(".1", 1<<16),
		},
		api.InvalidParameterValue: {
			send + "&DelaySeconds=soon", send + "&QueueUrl=%ff", send + item + "Name=a" + item + "Value.BinaryValue=!",
			send + strings.Repeat("&a", maxValues), send + strings.Repeat("x", 1<<20),
			send + attribute + strings.ReplaceAll(attribute, ".1.", ".2."),
			"Action=ReceiveMessage&a=" + strings.Repeat("x", freeBytes),
		},
	} {
		for _, body := range bodies {
			f.post(body, "<Error><Type>Sender</Type><Code>"+kind.Code+"</Code>", "</RequestId></ErrorResponse>")
		}
	}
	f.quotaWait = time.Minute
	f.post(send, api.RequestThrottled.Code)
	f.o.Ready = func(write bool) error { return api.ServiceUnavailable.Errorf("write: %t", write) }
	f.post(send, "<Type>Receiver<", "write: true")
	f.loginErr = api.InvalidClientTokenID.Errorf("unknown")
	f.post(send, api.InvalidClientTokenID.Code)
	if len(f.ready) > 0 || f.requests.used.Used() != 0 {
		t.Errorf("%d records reached the cluster, or memory is held", len(f.ready))
	}
}

func TestTheFormsOfOtherRoutesAreNotTakenForSQS(t *testing.T) {
	for request, want := range map[string]bool{
		"POST /": true, "POST " + queuePath: true, "GET /?Version=1&Action=ListQueues": true,
		"GET /": false, "GET /?NoAction=1": false, "POST /console/login": false, "POST /console/?Action=x": false,
		"POST /subjects/a": false, "POST /rest/topics/a/records": false, "GET /metrics?Action=x": false,
	} {
		if method, target, _ := strings.Cut(request, " "); IsRequest(formRequest(method, target, "Action=x")) != want {
			t.Errorf("%s: want %t", request, want)
		}
	}
}

func TestAForeignPageCannotUseAnOpenNode(t *testing.T) {
	const signature = "Authorization: AWS4-HMAC-SHA256 Credential=x/20260101/us-east-1/sqs/aws4_request"
	hosts := new(httpserver.Hosts)
	for _, c := range []struct {
		method, host, header string
		served               bool
	}{
		{"POST", "alias.test", "Accept: */*", true},
		{"POST", "localhost", "Origin: http://localhost", true},
		{"POST", "localhost", "Origin: http://localhost:3000", false},
		{"POST", "localhost", "Origin: null", false},
		{"POST", "localhost", "Sec-Fetch-Site: cross-site", false},
		{"POST", "rebound.test", "Origin: http://rebound.test", false},
		{"GET", "localhost", signature, true},
		{"GET", "localhost", "Accept: image/*", false},
		{"GET", "rebound.test", signature, false},
		{"HEAD", "rebound.test", signature, false},
	} {
		f, g, w := newFixture(t), new(Gateway), httptest.NewRecorder()
		g.Policy = httpserver.Policy{Anonymous: true, Chosen: true}
		g.Open(f.Server)
		r := formRequest(c.method, "http://"+c.host+queuePath+"?Action=SendMessage&MessageBody=x", "")
		name, value, _ := strings.Cut(c.header, ": ")
		r.Header.Set(name, value)
		if hosts.Admit(w, r, g.Policy) { // as the node's HTTP server does for every route
			g.ServeHTTP(w, r)
		}
		if (len(f.ready) == 1) != c.served || (w.Code == http.StatusOK) != c.served {
			t.Errorf("%+v: %s", c, w.Body)
		}
	}
}

func TestNothingCanBeAddedToASignedForm(t *testing.T) {
	body, now := []byte("Action=ListQueues"), time.Unix(0, 0)
	accepted := func(query, target string) bool {
		r := formRequest(http.MethodPost, "/", "")
		sigv4.Sign(r, body, "id", "secret", now)
		r.URL.RawQuery = query
		r.Header.Set(targetHeader, target)
		s, err := sigv4.Parse(r, now)
		return err == nil && new(sigv4.Verifier).Verify(s, r, body, "secret") == nil &&
			readForm(new(api.Call), r, body) == nil
	}
	if !accepted("", "") || accepted("", targetPrefix+"PurgeQueue") {
		t.Error("the form must be accepted, but not with an unsigned action")
	}
	for _, query := range []string{"QueueUrl=q", "QueueUrl=;/q", "QueueUrl=%/q", strings.Repeat("a&", 10_001)} {
		if accepted(query, "") {
			t.Errorf("%.20s was accepted", query)
		}
	}
}

func FuzzForms(z *testing.F) {
	z.Add("MessageBody=x&MessageAttribute.1.Name=a&MessageAttribute.1.Value.DataType=Binary&AttributeName.1=All")
	z.Add("Entries.1.Id=a&Entries.1.MessageBody=%0D&Entries.1.ReceiptHandle=AQ&Entries.1.VisibilityTimeout=1")
	z.Fuzz(func(t *testing.T, parameters string) {
		f := newFixture(t)
		for _, action := range slices.Backward(slices.Sorted(maps.Keys(f.actions))) { // the sends come first
			f.post("Action=" + action + "&" + parameters)
		}
	})
}

func TestOnlyAQueuesPathStandsForItsURL(t *testing.T) {
	for target, want := range map[string]string{"/": "", "/sqs/": "", "/0/q/z/..": "/0/q"} {
		var call api.Call
		var request struct {
			URL string `json:"QueueUrl"`
		}
		if err := readForm(&call, httptest.NewRequest("POST", target, nil), []byte("Action=DeleteQueue")); err != nil {
			t.Fatal(err)
		}
		if err := call.Decode(&request); err != nil || request.URL != want {
			t.Errorf("%s: got %q, %v", target, request.URL, err)
		}
	}
}
