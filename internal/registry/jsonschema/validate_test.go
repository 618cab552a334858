package jsonschema

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"unicode/utf8"

	"ottla/internal/registry/schema"
)

var validationCases = []struct{ schema, valid, invalid, message string }{
	{`{type:[integer,"null"]}`, `1.0e999999999`, `1e-999999999`, `#: the number violates type ["integer","null"]`},
	{`{enum:[a,{x:1,y:2}]}`, `{y:2.0,x:1}`, `b`, `violates enum ["a",{...}]`},
	{`{const:null}`, `null`, `"null"`, `violates const null`},
	{`{maximum:9007199254740992}`, `9007199254740992`, `9007199254740993`, `violates maximum`},
	{`{v4,minimum:-1,exclusiveMinimum:true,const:7}`, `-0.5`, `-1`, `equals the exclusive minimum`},
	{`{multipleOf:0.05}`, `1e999999999`, `19.99`, `violates multipleOf 0.05`},
	{`{maxLength:1,format:email}`, `"😀"`, `ab`, `violates maxLength 1`},
	{`{pattern:"^(?!x)\\w+$"}`, `ax`, `xa`, `violates pattern`},
	{`{items:{required:[id]}}`, `[{id:1}]`, `[{id:1},{}]`, `#/1: the object lacks the required property "id"`},
	{`{items:[{}],additionalItems:false}`, `[1]`, `[1,2]`, `#/1: the schema allows no value`},
	{`{uniqueItems:true}`, `[1,"1"]`, `[1,2,1.0]`, `not unique`},
	{`{v2019,contains:{const:1},maxContains:1}`, `[1,2]`, `[1,1]`, `violates maxContains 1`},
	{`{properties:{a:{const:1}}}`, `{a:2,a:1}`, `{a:1,"\u0061":2}`, `#/a: `},
	{`{patternProperties:{"^x":{}},additionalProperties:false}`, `{x1:1}`, `{y:1}`, `#/y: the schema does not allow`},
	{`{propertyNames:{maxLength:1}}`, `{a:1}`, `{ab:1}`, `#/ab: the name violates`},
	{`{oneOf:[{type:"null"},{items:{minimum:1}}]}`, `[1]`, `[0]`, `#/0: the number violates minimum 1`},
	{`{oneOf:[{minimum:1},{maximum:2}]}`, `3`, `1`, `more than one alternative`},
	{`{type:array,items:{$ref:"#",maxItems:0}}`, `[[[]]]`, `[[1]]`, `#/0/0: `},
	{`{v2020,allOf:[{properties:{a:{}}}],unevaluatedProperties:false}`, `{a:1}`, `{a:1,b:1}`, `#/b: `},
	{`{v2020,$ref:l,$defs:{i:{$dynamicAnchor:i,const:1},l:{$id:l,items:{$dynamicRef:"#i"},$dynamicAnchor:i}}}`,
		`[1]`, `[2]`, `#/0: `},
	{`{v2019,$recursiveAnchor:true,maxItems:1,$ref:l,
		$defs:{l:{$id:l,$recursiveAnchor:true,items:{$recursiveRef:"#"}}}}`,
		`[[1]]`, `[[1,2]]`, `#/0: `},
	{`true`, `{}`, `{} 1`, `line 1, column 4: expected the end`},
}

func TestCodecAcceptsValidRecordsAndNamesTheFieldOfOthers(t *testing.T) {
	for _, c := range validationCases {
		s, valid, invalid := mustParse(t, c.schema), expand(c.valid), []byte(expand(c.invalid))
		wantError(t, s.Validate(invalid, nil), c.message)
		for _, convert := range []func([]byte, []int) ([]byte, error){s.Encode, s.Decode} {
			if got, err := convert([]byte(" "+valid+"\n"), nil); string(got) != valid {
				t.Errorf("%s: %s became %s: %v", c.schema, valid, got, err)
			}
			_, err := convert(invalid, nil)
			wantError(t, err, c.message)
		}
	}
}

func TestValidationHasBoundedWork(t *testing.T) {
	for _, c := range []struct{ schema, record, message string }{
		{chain(80, `{allOf:[NEXT,NEXT]}`, `true`), `1`, "100200 steps"},
		{chain(80, `{anyOf:[NEXT,NEXT]}`, `false`), `1`, "100200 steps"},
		{`{$ref:"#"}`, `1`, "circular"},
		{`{not:{$ref:"#"}}`, `1`, "circular"},
		{`{anyOf:[{$ref:"#"},true]}`, `1`, "circular"},
		{`{not:{pattern:"(?=(.(?=(.(?=.*x)|.)*x)|.)*x)"}}`, `"` + strings.Repeat("a", 1000) + `"`, "steps"},
		{`true`, strings.Repeat("[", 101), "100 deep"},
		{`true`, strings.Repeat("1", 1001), "1000 characters"},
		{`true`, "[" + strings.Repeat("0,", maxValues) + "0]", "524288 values"},
	} {
		wantLimit(t, mustParse(t, c.schema).Validate([]byte(c.record), nil), c.message)
	}
}

func TestLargeOrdinaryRecordsAreWithinTheBudget(t *testing.T) {
	numbers := "[" + list(20_000, "@") + "]"
	if err := mustParse(t, `{uniqueItems:true,items:{enum:`+numbers+`}}`).Validate([]byte(numbers), nil); err != nil {
		t.Error(err)
	}
}

func FuzzDecode(f *testing.F) {
	for _, c := range validationCases {
		f.Add([]byte(expand(c.valid)))
	}
	s := mustParse(f, `{items:{$ref:"#"},additionalProperties:{$ref:"#"},if:{multipleOf:0.3,uniqueItems:true}}`)
	f.Fuzz(func(t *testing.T, payload []byte) {
		want := json.Valid(payload) && utf8.Valid(payload)
		_, decodeErr := s.Decode(payload, nil)
		for _, err := range []error{s.Validate(payload, nil), decodeErr} {
			if (err == nil) != want && !errors.Is(err, schema.ErrLimit) {
				t.Errorf("%q: got %v, want valid = %t", payload, err, want)
			}
		}
	})
}

func BenchmarkValidate(b *testing.B) {
	s := mustParse(b, `{type:object,required:[id,status],additionalProperties:false,properties:{
		id:{type:integer,minimum:1},status:{enum:[paid,refunded]},note:{type:string,maxLength:200},
		lines:{type:array,items:{properties:{sku:{pattern:"^[A-Z]+-\\d+$"},price:{type:number}}}}}}`)
	payload := []byte(expand(`{id:40213,status:paid,note:"Leave it at the door",` +
		`lines:[{sku:"TEA-104",price:4.5},{sku:"CUP-7",price:12}]}`))
	b.SetBytes(int64(len(payload)))
	b.ReportAllocs()
	for b.Loop() {
		if err := s.Validate(payload, nil); err != nil {
			b.Fatal(err)
		}
	}
}

func TestARefusedLargeRecordReleasesItsSlot(t *testing.T) {
	s := mustParse(t, `{}`)
	wantError(t, s.Validate(make([]byte, largeRecordBytes+1), nil), "invalid JSON")
	if held := len(largeRecords); held != 0 {
		t.Errorf("%d slots are held", held)
	}
}
