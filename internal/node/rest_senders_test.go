package node

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
)

// storedHeaders is the end of a record's line that has just these headers, given as names and values.
func storedHeaders(pairs ...string) string {
	var items []string
	for i := 0; i < len(pairs); i += 2 {
		items = append(items, fmt.Sprintf(`{"key":%q,"value":%q}`, pairs[i], pairs[i+1]))
	}
	return `,"headers":[` + strings.Join(items, ",") + "]}"
}

func (c restClient) gzipped(text string) string {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, err := io.WriteString(w, text)
	c.check(errors.Join(err, w.Close()))
	return out.String()
}

// asPowerShellSaves returns ASCII text as UTF-16 with a byte order mark.
func asPowerShellSaves(text string) string {
	return "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00"
}

func TestRESTStoresCloudEventsAsTheirKafkaBindingSays(t *testing.T) {
	const structured, batch = "application/cloudevents+json", "application/cloudevents-batch+json"
	withREST(t, func(a, _ restClient) {
		event := a.with("ce-specversion", "1.0")
		binary := event.with("ce-id", "caf%C3%A9+1", "CE-Subject", `"50% \"off\""`, "ce-partitionkey", "k",
			"Content-Type", "application/json")
		attributes := storedHeaders("content-type", "application/json", "ce_id", "café+1", "ce_partitionkey", "k",
			"ce_specversion", "1.0", "ce_subject", `50% "off"`)
		typed := storedHeaders("content-type", structured+"; charset=UTF-8")
		for i, row := range []struct {
			sender            restClient
			query, body, want string
		}{
			{binary, "", "{}\n{}", `"key":"k","value":"{}\n{}"` + attributes},
			{binary, "?key=url", "", `"key":"url","value":null` + attributes},
			{binary.with("Content-Type", "application/json; charset=utf-16"), "", asPowerShellSaves("[1]"),
				`"value":[1]` + attributes},
			{event.with("ce-x", "100%ab"), "", "\xff\xfea\x00",
				`"key":null,"value":{"base64":"//5hAA=="}` + storedHeaders("ce_specversion", "1.0", "ce_x", "100%ab")},
			{a.with("ce-partitionkey", "k"), "", "{}{}", `"key":null,"value":{}}` + "\n" + `*"key":null,"value":{}}`},
			{a.with("Content-Type", structured), "", `{"partitionkey":"k"}`, `"key":"k","value":{"partitionkey":"k"}` + typed},
			{a.with("Content-Type", batch), "", `[{"partitionkey":7}, {"id":"2"}]`,
				`"key":"7","value":{"partitionkey":7}` + typed + "\n" + `*"key":null,"value":{"id":"2"}` + typed},
		} {
			path := fmt.Sprintf("/topics/t%d/records", i)
			row.sender.expect("POST "+path+row.query, row.body, "200 *")
			a.expect("GET "+path, "", "200 *"+row.want)
		}
		a.create("t", 1)
		const post = "POST /topics/t/records"
		event.in("json").expect(post, `{"records":[]}`, restError(415, "*v2"))
		a.with("Content-Type", "application/cloudevents+avro").expect(post, "", "422 *empty*")
		a.with("Content-Type", structured).expect(post, "", restError(400, "*JSON object"))
		a.with("Content-Type", structured).expect(post, `{"partitionkey":"`+"\xfc\"}", restError(400, "*UTF-8"))
		a.with("Content-Type", structured).expect(post, "[{}]", restError(400, "*cloudevents-batch"))
		a.with("Content-Type", batch).expect(post, "{}", restError(400, "*array"))
		a.with("Content-Type", batch).expect(post, "[{},null]", restError(400, "records[1]"))
		a.with("Content-Type", batch).expect(post, "[]", `200 {"offsets":[],*`)
		a.expect("GET /topics/t/records", "", "200")
	})
}

func TestRESTKeepsTraceContextAndNamedHeadersButNoCredentials(t *testing.T) {
	withREST(t, func(a, _ restClient) {
		hook := a.with("traceparent", "00-1", "X-Event-Key", "push", "X-Hub-Signature-256", "sha256=1", "Cookie", "a=b")
		hook.expect("POST /topics/t/records", "{}{}", "200 *")
		traced := storedHeaders("traceparent", "00-1")
		a.expect("GET /topics/t/records", "", "200 *{}"+traced+"\n*{}"+traced)

		hook.expect("POST /topics/signed/records?headers=X-Hub-Signature-256,x-event-key,absent", " {}\n", "200 *")
		a.expect("GET /topics/signed/records", "",
			"200 *"+storedHeaders("traceparent", "00-1", "x-event-key", "push", "x-hub-signature-256", "sha256=1"))
		in := a.instance("g", "i", `"format":"binary"`)
		in.expect("POST /subscription", `{"topics":["signed"]}`, "204")
		in.expect(longPoll, "", `200 *"value":"IHt9Cg=="*`) // the signed bytes

		for name := range strings.FieldsSeq("Authorization Proxy-Authorization cookie X-API-Key apikey X-Gitlab-Token " +
			"X-Amz-Security-Token X-Webhook-Secret Cf-Access-Jwt-Assertion X-Secret-Event-Key X-Pass X-OTP " +
			"X-Access-Code Sec-WebSocket-Protocol") {
			hook.expect("POST /topics/t/records?headers=a,"+name, "{}", restError(400, "*credential"))
		}
		hook.expect("POST /topics/t/records?headers=x-*", "{}", restError(400, "*names"))

		zipped := hook.with("Content-Encoding", "gzip")
		zipped.expect("POST /topics/z/records?headers=Content-Encoding,X-Bypass", a.gzipped("{}"), "200 *")
		a.expect("GET /topics/z/records", "", "200 *{}"+traced)
		zipped.with("tracestate", strings.Repeat("x", 15_000)).expect("POST /topics/z/records",
			a.gzipped(strings.Repeat("{}\n", 6000)), restError(413, "*headers"))
	})
}

func TestRESTDecodesBodiesButChangesNoBinaryOne(t *testing.T) {
	withREST(t, func(a, b restClient) {
		lines := asPowerShellSaves("{\"a\":1}\r\n{\"a\":2}\r\n")
		for i, row := range []struct{ mediaType, body, want string }{
			{"", lines, valueLines(`{"a":1}`, `{"a":2}`)},
			{"text/plain", asPowerShellSaves("hi"), valueLines(`"hi"`)},
			{"", "\xff\xfea\x00", valueLines(`{"base64":"//5hAA=="}`)},
			{"text/plain; charset=iso-8859-1", "Z\xfcrich", valueLines(`"Zürich"`)},
			{"application/json; charset=windows-1252", "[\"\x80\"]", valueLines(`["€"]`)},
			{"text/xml; charset=iso-8859-1", "<\xfc>", valueLines(`{"base64":"PPw+"}`)},
			{"", "\x1f\x8b\x08", valueLines(`{"base64":"H4sI"}`)},
			{"", "{\x00\xff\x01", valueLines(`{"base64":"ewD/AQ=="}`)},
			{"", "\x00[\xff", valueLines(`{"base64":"AFv/"}`)},
			{"", "\xfe\xff\x00 ", valueLines(`{"base64":"/v8AIA=="}`)},
			{"", "\xff\xfea", valueLines(`{"base64":"//5h"}`)},
			{"application/octet-stream", asPowerShellSaves("{}"), valueLines(`{"base64":"//57AH0A"}`)},
			{"application/x-protobuf", "\n{}{}", valueLines(`"\n{}{}"`)},
		} {
			path := fmt.Sprintf("/topics/t%d/records", i)
			a.with("Content-Type", row.mediaType, "Content-Encoding", "gzip").expect("POST "+path, a.gzipped(row.body), "200 *")
			a.expect("GET "+path, "", row.want)
		}
		for _, mediaType := range []string{"", "application/json", "text/plain"} {
			a.with("Content-Type", mediaType).expect("POST /topics/t/records", "{\"a\":\"Z\xfcrich\"}",
				restError(400, "*not valid UTF-8*octet-stream"))
		}
		a.with("Content-Type", "text/plain").expect("POST /topics/t/records", "Z\xfcrich", restError(400, "*UTF-8"))
		a.with("Content-Type", "text/plain; charset=x").expect("POST /topics/t/records", "a", restError(415, "*charset"))
		a.with("Content-Type", "image/png").expect("POST /topics/t/records", "", "422 *empty*")
		a.with("Content-Type", "application/xml; charset=binary").expect("POST /topics/t/records", "", "422 *empty*")
		zipped := a.with("Content-Encoding", "gzip")
		zipped.in("json").expect("POST /topics/t", a.gzipped(asPowerShellSaves(`{"records":[{"value":1}]}`)), "200 *")
		zipped.expect("POST /topics/t/records", a.gzipped(strings.Repeat(" ", 16<<20+1)), restError(413, "*decoded"))
		zipped.expect("POST /topics/t/records", "{}", restError(400, "*gzip"))
		a.with("Content-Encoding", "br").expect("POST /topics/t/records", "{}", restError(415, "*zstd"))

		a.instance("g", "i", `"format":"json"`)
		b.with("Content-Encoding", "gzip", "Host", lagHost(0)+":9080").expect("POST /consumers/g/instances/i/subscription",
			a.gzipped(asPowerShellSaves(`{"topics":["t"]}`)), "204") // forwarded

		metadata, err := a.admin.BrokerMetadata(a.Context())
		a.check(err)
		const record = `{"value":{"type":"JSON","data":2}}`
		stream := func(c restClient, body, want string) {
			resp := c.open("POST /v3/clusters/"+metadata.Cluster+"/topics/t/records", io.MultiReader(strings.NewReader(body)))
			text, err := io.ReadAll(resp.Body)
			a.check(errors.Join(err, resp.Body.Close()))
			a.match("a stream", strings.TrimSpace(string(text)), want)
		}
		stream(zipped, a.gzipped(record), `{"error_code":200,*`)
		stream(a, "\uFEFF"+record, `{"error_code":200,*`)
		stream(a, asPowerShellSaves(record), `{"error_code":200,*`)
		stream(a, `{"value":{"type":"JSON","data":"`+"\xfc\"}}", `{"error_code":400,*UTF-8*`)
	})
}
