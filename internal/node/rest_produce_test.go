package node

import (
	"bufio"
	"encoding/base64"
	"fmt"
	"io"
	"regexp"
	"strings"
	"testing"
	"time"

	"ottla/internal/admin/accessadmin"
	"ottla/internal/meta/team"
	"ottla/protocol/config"
)

func TestRESTProducesAndConsumesEveryFormat(t *testing.T) {
	const avro = `{"type":"record","name":"Order","fields":[
		{"name":"note","type":["null","string"]}, {"name":"old","type":["null","int"]},
		{"name":"price","type":{"type":"bytes","logicalType":"decimal","precision":6,"scale":2}}]}`
	const protobuf = `syntax = "proto3"; message Order { string item_name = 1; int64 total_cents = 2; }`
	withREST(t, func(a, b restClient) {
		for _, row := range []struct{ format, schema, value, plain string }{
			{"binary", "", `"/wA="`, `{"base64":"/wA="}`},
			{"json", "", `{"n":9007199254740993}`, `{"n":9007199254740993}`},
			{"avro", avro, `{"note":{"string":"hi"},"old":null,"price":"09"}`, `{"note":"hi",*123.45*}`}, // 0x3039
			{"protobuf", protobuf, `{"itemName":"tea","totalCents":"5"}`, `{"item_name":"tea",*}`},
			{"jsonschema", `{"type":"object","required":["n"]}`, `{"n":1}`, `{"n":1}`},
		} {
			path, record := "/topics/"+row.format, fmt.Sprintf(`"key":%s,"value":%[1]s`, row.value)
			answer := a.in(row.format).call("POST "+path,
				fmt.Sprintf(`{"key_schema":%q,"value_schema":%[1]q,"records":[{%s}]}`, row.schema, record))
			a.match(path, answer, `200 {"offsets":[{"partition":0,"offset":0,"error_code":null,"error":null}],*`)
			_, ids, _ := strings.Cut(answer, "],")
			b.in(row.format).expect("POST "+path+"/partitions/0", `{"records":[{`+record+`},{}],`+ids, "200 *"+ids)
			b.expect("GET "+path+"/records", "", valueLines(row.plain, row.plain, "null"))

			in := b.instance(row.format, "i", `"format":"`+row.format+`"`)
			in.expect("POST /subscription", `{"topics":["`+row.format+`"]}`, "204")
			in.expect(longPoll, "", fmt.Sprintf(`200 [{"topic":%q,%s,"partition":0,"offset":0},{*,%[2]s,*},`+
				`{*"key":null,"value":null,"partition":0,"offset":2}]`, row.format, record))
		}
		a.expect("POST /topics/avro/records?schema=latest", `{"note":null,"old":7,"price":"123.45"}`, "200 *")
		b.expect("GET /consumers/avro/instances/i/records", "", `200 *{"note":null,"old":{"int":7},"price":"09"}*`)
	})
}

func TestRESTNamesTheBadRecordAndWritesNone(t *testing.T) {
	withREST(t, func(a, _ restClient) {
		const ints = `"value_schema":"\"int\"",`
		for _, row := range []struct{ format, body, want string }{
			{"binary", `"records":[{"value":"YQ=="},{"value":"?"}]`, restError(400, "records[1]: value")},
			{"json", `"records":[{},{},{"partition":1}]`, restError(40402, "records[2]")},
			{"json", `"records":[{},null]`, restError(422, "records[1]")},
			{"json", `"records":[{},{"vaule":1}]`, restError(422, "records[1]*vaule")},
			{"json", `"records":[{},{"partition":"x"}]`, restError(400, "records[1]*partition")},
			{"json", `"records":[]`, restError(422, "")},
			{"json", `"records":[{}`, restError(400, "")},
			{"xml", `"records":[{}]`, restError(415, "")},
			{"avro", ints + `"records":[{"value":1},{"key":1}]`, restError(42201, "records[1]: key")},
			{"avro", `"records":[{"value":1}]`, restError(42202, "records[0]: value")},
			{"avro", ints + `"records":[{"value":1},{"value":"x"}]`, restError(400, "records[1]: value")},
			{"avro", `"value_schema":"{","records":[{}]`, restError(42205, "")},
			{"avro", `"value_schema_id":99,"records":[{}]`, restError(42207, "")},
		} {
			a.in(row.format).expect("POST /topics/t", "{"+row.body+"}", row.want)
		}
		a.expect("POST /topics/t/records", `{"a":1}{"a":`, restError(400, "records[1]"))
		a.expect("POST /topics/t/records", "", restError(42206, ""))
		a.in("json").expect("POST /topics/t/records", `{"records":[{}]}`, restError(415, ""))
		a.expect("GET /topics/t/records", "", "200")
	})
}

func TestRESTWritesNoRecordBesideOneThatTheLeaderWouldRefuse(t *testing.T) {
	withREST(t, func(a, b restClient) {
		a.create("compacted", 2, "cleanup.policy", "compact")
		a.create("small", 2, "max.message.bytes", "500")
		body := `{"records":[{"key":1,"value":[1]},{"value":"` + strings.Repeat("x", 600) + `"},{"key":2,"value":[2]}]}`
		for topic, code := range map[string]int{"compacted": 422, "small": 413} {
			for _, c := range []restClient{a, b} {
				offsets := fmt.Sprintf(`"error_code":50003,*"error_code":%d,*"error_code":50003,*`, code)
				c.in("json").expect("POST /topics/"+topic, body, restError(code, "records[1]*0 of 3")+offsets)
			}
			a.expect("GET /topics/"+topic+"/records", "", "200")
		}
		lines := `{}{"a":"` + strings.Repeat("x", 600) + `"}`
		a.expect("POST /topics/small/records", lines, restError(413, "records[1]*0 of 2"))
		a.expect("POST /topics/small/records", strings.Repeat("{}", 200), "200 *") // larger only together

		a.create("checked", 1, config.ConfluentValueValidation, "true")
		a.in("avro").expect("POST /topics/checked", `{"value_schema":"\"int\"","records":[{"value":1},{"value":2}]}`, "200 *")
		b.expect("POST /topics/checked", `{"records":[{"value":"AAAAAAEG"},{"value":"eA=="}]}`,
			restError(422, "records[1]*0 of 2"))
		a.expect("GET /topics/checked/records", "", valueLines("1", "2"))
	})
}

func TestRESTStoresEqualJSONKeysAsEqualBytes(t *testing.T) {
	withREST(t, func(a, _ restClient) {
		a.in("json").expect("POST /topics/t", `{"records":[{"key":"\u00fc\/","value":["\u00fc",1.10]}]}`, "200 *")
		a.in("jsonschema").expect("POST /topics/t", `{"key_schema":"{}","records":[{"key":"\u00fc\/"}]}`, "200 *")
		in := a.instance("g", "i", `"format":"binary"`)
		in.expect("POST /assignments", firstOfT, "204")
		inBase64 := func(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }
		in.expect(longPoll, "", fmt.Sprintf(`200 [{*"key":%q,"value":%q,*"key":%q,*`,
			inBase64(`"ü/"`), inBase64(`["\u00fc",1.10]`), inBase64("\x00\x00\x00\x00\x01"+`"ü/"`)))
	})
}

func TestRESTProducesWithV3WholeAndStreamed(t *testing.T) {
	rows := []struct{ record, status, report string }{
		{`{"key":{"type":"STRING","data":"k"},"value":{"type":"JSON","data":[1]},"timestamp":"2000-01-01T00:00:00Z",
			"headers":[{"name":"h","value":"dg=="}]}`, "200", `200,*"offset":0,*"value":{"type":"JSON","size":3}}`},
		{`{"value":{"type":"BINARY","data":"?"}}`, "400", `400,"message":"records[#]: value*`},
		{`{"partition_id":1}`, "404", `40402,"message":"records[#]*`},
		{`{"value":{"type":"AVRO","schema":"\"int\"","data":2}}`, "200", `200,*"offset":1,*"schema_version":1,*`},
		{`{"value":{"data":3}}`, "200", `200,*"offset":2,*"type":"AVRO"*`},
	}
	withREST(t, func(a, b restClient) {
		id := regexp.MustCompile(`"cluster_id":"(.+?)"`).FindStringSubmatch(a.call("GET /v3/clusters", ""))[1]
		to := func(topic string) string { return "POST /v3/clusters/" + id + "/topics/" + topic + "/records" }
		a.expect("POST /v3/clusters/other/topics/t/records", "{}", restError(404, "*"+id))

		later, stream := io.Pipe()
		defer stream.Close()
		resp := a.open(to("streamed"), io.MultiReader(strings.NewReader(rows[0].record), later))
		defer resp.Body.Close()
		a.match("the stream", resp.Status, "200 OK")
		answers := bufio.NewScanner(resp.Body)
		var records, reports []string
		for i, row := range rows {
			report := func(at int) string { return `{"error_code":` + strings.ReplaceAll(row.report, "#", fmt.Sprint(at)) }
			records, reports = append(records, row.record), append(reports, report(i))
			a.expect(to("single"), row.record, row.status+" "+report(0))
			if i > 0 {
				a.answered(io.WriteString(stream, row.record))
			}
			answers.Scan() // before the next record is sent
			a.match("the stream", answers.Text(), report(i))
		}
		a.answered(io.WriteString(stream, `{"value":`))
		a.check(stream.Close())
		answers.Scan()
		a.match("the stream's end", answers.Text(), `{"error_code":400,"message":"records[5]*`)
		a.expect(to("whole"), strings.Join(records, "\n"), "404 "+strings.Join(reports, "\r\n"))
		for _, topic := range []string{"single", "streamed", "whole"} {
			b.expect("GET /topics/"+topic+"/records", "", `200 *"timestamp":"2000-01-01T00:00:00Z","key":"k",`+
				`"value":[1],"headers":[{"key":"h","value":"v"}]}`+"\n*:2}\n*:3}")
		}
	})
}

func TestRESTTakesQuotedNumbersAndIgnoresASchemaBesideJSON(t *testing.T) {
	withREST(t, func(a, _ restClient) {
		a.create("t", 2)
		const body = `{"key_schema":"{","value_schema_id":"99","records":[{"value":[1],"partition":%q}]}`
		a.in("json").expect("POST /topics/t", fmt.Sprintf(body, "1"), `200 {"offsets":[{"partition":1,*`)
		for _, bad := range []string{"", "null", "1x", "1.5", "4294967297"} {
			a.in("json").expect("POST /topics/t", fmt.Sprintf(body, bad), restError(400, "records[0]"))
		}
		a.expect("GET /topics/t/records", "", valueLines("[1]"))
	})
}

func TestRESTAnswersAWriteToAFullTeamWithStatus507(t *testing.T) {
	withREST(t, func(a, b restClient) {
		payments := &team.Team{Name: "payments", Prefix: "pay.", MaxBytes: 10}
		a.check(accessadmin.ChangeTeam(a.Context(), a.client(), team.TeamChange{To: payments}))
		a.post("pay.t", 0, "1")
		time.Sleep(5 * time.Second)
		metadata, err := a.admin.BrokerMetadata(a.Context())
		a.check(err)
		full := restError(507, "*Team payments has reached its limit of 10 bytes")
		b.expect("POST /topics/pay.t/records", "{}{}", full)
		b.in("json").expect("POST /topics/pay.t", `{"records":[{"value":2}]}`, full)
		b.expect("POST /v3/clusters/"+metadata.Cluster+"/topics/pay.t/records",
			`{"value":{"type":"JSON","data":2}}`, full)
		b.expect("GET /topics/pay.t/records", "", valueLines(`"1"`))
		b.post("other", 0, "1")
	})
}
