package jsonschema

import (
	"math/rand/v2"
	"strings"
	"testing"

	library "github.com/santhosh-tekuri/jsonschema/v6"
)

// grammar generates schemas and records in shorthand. Each symbol stands for one of its alternatives, and at the
// greatest depth for one of the first three.
type grammar map[rune]string

func grammarOf(draft string) grammar {
	g := grammar{
		'§': `{} {type:τ} {enum:[¤]} {¶} {¶} {¶,¶} {type:τ,¶} {¶,¶,¶}`,
		'τ': `string integer object array number boolean "null" [string,"null"] [object,array,number]`,
		'№': `0 1 2`,
		'¤': `1 a null 2.5 -3 2 true ab "" [] [¤] [¤,¤] [¤,¤,¤] {} {a:¤} {b:¤} {a:¤,b:¤} {ab:¤,c:¤}`,
		'¶': `minimum:№ required:[a] maxLength:№ maximum:№ multipleOf:0.5 multipleOf:2 minLength:№ pattern:"b$"
			items:§ minItems:№ maxItems:№ uniqueItems:true properties:{a:§} properties:{a:§,b:§} default:¤
			patternProperties:{"^a":§} additionalProperties:§ additionalProperties:false minProperties:№
			maxProperties:№ allOf:[§,§] anyOf:[§,§] oneOf:[§,§] oneOf:[§] not:§ properties:{b:{$ref:"#"}}`,
	}
	const (
		tuples       = ` items:[§,§] items:[§],additionalItems:§ items:[§],additionalItems:false`
		dependencies = ` dependencies:{a:[b]} dependencies:{b:§}`
		since6       = ` const:¤ contains:§ propertyNames:§ exclusiveMinimum:№ exclusiveMaximum:№ items:false`
		since7       = since6 + ` if:§,then:§ if:§,then:§,else:§`
		since2019    = since7 + ` dependentRequired:{a:[b]} dependentSchemas:{b:§} contains:§,minContains:№
			contains:§,maxContains:№ ¶,unevaluatedItems:§ ¶,unevaluatedItems:false ¶,unevaluatedProperties:§
			¶,unevaluatedProperties:false`
	)
	g['¶'] += map[string]string{
		"v4":    tuples + dependencies + ` maximum:№,exclusiveMaximum:true`,
		"v6":    tuples + dependencies + since6,
		"v7":    tuples + dependencies + since7,
		"v2019": tuples + since2019,
		"v2020": since2019 + ` prefixItems:[§,§] prefixItems:[§],items:§`,
	}[draft]
	return g
}

func (g grammar) generate(random *rand.Rand, template string, depth int) string {
	var b strings.Builder
	for _, symbol := range template {
		alternatives := strings.Fields(g[symbol])
		if len(alternatives) == 0 {
			b.WriteRune(symbol)
			continue
		}
		if depth <= 0 {
			alternatives = alternatives[:3]
		}
		b.WriteString(g.generate(random, alternatives[random.IntN(len(alternatives))], depth-1))
	}
	return b.String()
}

func TestValidationAgreesWithAnIndependentLibrary(t *testing.T) {
	unmarshal := func(text string) any {
		v, err := library.UnmarshalJSON(strings.NewReader(text))
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
	random := rand.New(rand.NewPCG(1, 2))
	for _, draft := range []string{"v4", "v6", "v7", "v2019", "v2020"} {
		g := grammarOf(draft)
		for range 300 {
			ours := mustParse(t, g.generate(random, "{"+draft+",¶,¶,¶}", 5))
			compiler := library.NewCompiler()
			compiler.UseLoader(nil)
			if err := compiler.AddResource("test:///s", unmarshal(ours.Text())); err != nil {
				t.Fatal(err)
			}
			theirs := compiler.MustCompile("test:///s")
			for range 30 {
				record := expand(g.generate(random, "¤", 3))
				got, want := ours.Validate([]byte(record), nil), theirs.Validate(unmarshal(record))
				if (got == nil) != (want == nil) {
					t.Fatalf("%s on %s: got %v, want %v", ours.Text(), record, got, want)
				}
			}
		}
	}
}
