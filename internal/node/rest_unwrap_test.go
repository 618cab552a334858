package node

import (
	"net/url"
	"strings"
	"testing"
)

func TestRESTSplitsAnArrayIfTheURLSaysSo(t *testing.T) {
	withREST(t, func(a, _ restClient) {
		a.create("t", 1)
		const post = "POST /topics/t/records?split=array"
		for _, body := range []string{"", " ", "{}", "{}\n{}", "null", `"[]"`, "[", `[{"a":1},{"a"`, "[1,]", "[1][2]"} {
			a.expect(post, body, restError(400, "With split=array*JSON array"))
		}
		a.expect(post, "[\"\xfc\"]", restError(400, "*UTF-8"))
		a.expect("POST /topics/t/records?split=true", "[1]", restError(400, "*only be array"))
		a.with("ce-specversion", "1.0").expect(post, "[1]", restError(400, "*CloudEvents"))
		a.expect(post, " [ ]\n", `200 {"offsets":[],*`)
		a.expect("GET /topics/t/records", "", "200")

		a.expect(post, "\uFEFF[ { \"a\" : 1.0 } ,\n\"\\u00e9,]\",null,[[]]]\n", "200 *")
		a.with("Content-Encoding", "gzip").expect(post, a.gzipped(asPowerShellSaves("[7]")), "200 *")
		a.expect("POST /topics/t/records", "[8]", "200 *")
		a.expect("GET /topics/t/records", "",
			valueLines(`{"a":1.0}`, `"\"\\u00e9,]\""`, `"null"`, "[[]]", `"7"`, "[8]"))
		in := a.instance("g", "i", `"format":"binary"`)
		in.expect("POST /subscription", `{"topics":["t"]}`, "204")
		in.expect(longPoll, "", `200 *"value":"eyAiYSIgOiAxLjAgfQ=="*`) // with the blanks inside

		event := `{"text":"` + strings.Repeat("x", 500) + `"}`
		a.expect("POST /topics/large/records?split=array", "["+strings.Repeat(event+",", 3999)+event+"]",
			`200 *"offset":3999,*`)
	})
}

func TestRESTKeepsWhatASignatureOfAnArrayCovers(t *testing.T) {
	withREST(t, func(a, _ restClient) {
		a.with("X-Signature", "s").expect("POST /topics/t/records?split=array&key=k&headers=X-Signature",
			"[[1],\r\n[1] ]\r\n", "200 *")
		const record = `*"key":"k","value":[1]`
		a.expect("GET /topics/t/records", "", "200 "+
			record+storedHeaders("x-signature", "s", "array-prefix", "[")+"\n"+
			record+storedHeaders("x-signature", "s", "array-prefix", ",\r\n", "array-suffix", " ]\r\n"))
	})
}

func TestRESTEncodesEachElementOfAnArrayByTheSchema(t *testing.T) {
	withREST(t, func(a, _ restClient) {
		a.in("avro").expect("POST /topics/t", `{"value_schema":"\"int\"","records":[{"value":1}]}`, "200 *")
		const post = "POST /topics/t/records?split=array&schema=latest"
		a.expect(post, `[2,"x"]`, restError(400, "records[1]"))
		a.expect(post, "[3, 4]", "200 *")
		a.expect("GET /topics/t/records", "", valueLines("1", "3", "4"))
	})
}

func TestRESTTakesTheFormFieldThatTheURLNames(t *testing.T) {
	withREST(t, func(a, _ restClient) {
		const post, formType = "POST /topics/t/records?form=payload", "application/x-www-form-urlencoded"
		form := a.with("Content-Type", formType)
		for body, want := range map[string]string{
			"":                    restError(400, "*payload*0 times"),
			"other=1":             restError(400, "*payload*0 times"),
			"payload=1&payload=2": restError(400, "*payload*2 times"),
			"payload=%7":          restError(400, "The form is invalid"),
			"payload=%FC":         restError(400, "*UTF-8"),
			"payload=":            restError(42206, "*empty"),
		} {
			form.expect(post, body, want)
		}
		a.with("Content-Type", "application/json").expect(post, `{"a":"&payload=1&"}`, restError(415, "*"+formType))
		form.expect(post+"&split=array", "payload=1", restError(400, "*JSON array"))

		form.expect(post, "a=b&payload="+url.QueryEscape(`{"é":"a b+c"}`), "200 *")
		form.with("Content-Encoding", "gzip").expect(post+"&split=array", a.gzipped("payload=%5B{},[]%5D"), "200 *")
		a.with("Content-Type", formType+"; charset=iso-8859-1").expect(post, "payload=Z%FCrich", "200 *")
		a.expect("GET /topics/t/records", "", valueLines(`{"é":"a b+c"}`, "{}", "[]", `"Zürich"`))
	})
}
