package iceberg

// The events in this file have the shapes that Debezium 3.8 sends for PostgreSQL 18.

import (
	"encoding/base64"
	"fmt"
	"math/big"
	"strings"
	"testing"

	"ottla/log/batch"
	"ottla/protocol/config"
)

// connector writes the events of a database's table whose column v has the schema in field.
type connector struct {
	*world
	mode, field string
	unwraps     bool
}

func withConnectors(t *testing.T, field string, test func(c connector)) {
	for _, mode := range []string{config.TableSchema, config.TableJSON} {
		for _, unwraps := range []bool{false, true} {
			t.Run(fmt.Sprint(mode, " unwraps=", unwraps), func(t *testing.T) {
				inUpsertTable(t, mode, func(w *world) { test(connector{w, mode, field, unwraps}) })
			})
		}
	}
}

func (c connector) send(key, op, v string, headers ...batch.RecordHeader) {
	schema, value := rowSchema(c.field), `{"id":1,"n":2,"v":`+v+`}`
	if !c.unwraps {
		schema = fmt.Sprintf(`"type":"struct","fields":[{"field":"before",%s},{"field":"after",%[1]s},`+
			`{"field":"source","type":"struct","fields":[{"field":"connector","type":"string"}]},`+
			`{"field":"op","type":"string"}]`, schema)
		value = fmt.Sprintf(`{"before":null,"after":%s,"source":{"connector":"postgresql"},"op":%q}`, value, op)
	}
	if c.mode == config.TableSchema {
		value = `{"schema":{` + schema + `},"payload":` + value + `}`
	}
	b := batch.NewBuilder()
	origin := batch.RecordHeader{Key: "__debezium.context.connectorName", Value: []byte("postgresql")}
	b.Add(1, []byte(key), []byte(value), append(headers, origin)...)
	c.append(0, 0, b, true, nil)
}

// updateTwice leaves v out of two updates of each key, in separate commits.
func (c connector) updateTwice(keys ...string) {
	for range 2 {
		c.flush()
		for _, key := range keys {
			c.send(key, "u", "null")
		}
	}
	c.flush()
}

func repeated(text string) string { return `"` + strings.Repeat(text, 1000) + `"` }

func TestTheNullAfterALargeArrayOfStringsIsUnconfirmed(t *testing.T) {
	withConnectors(t, `"type":"array","items":{"type":"string"}`, func(c connector) {
		c.send("large", "c", `["::1"`+strings.Repeat(`,"::1"`, 499)+`]`)
		c.send("small", "c", `["::1"]`)
		c.send("never set", "c", "null")
		c.send("never set", "u", "null")
		c.updateTwice("large", "small", "never set")
		c.expectSizes("v", map[string]string{"large": "0 v", "small": "0", "never set": "0"})
	})
}

func TestTheNullAfterLargeBase64IsUnconfirmed(t *testing.T) {
	withConnectors(t, `"type":"string"`, func(c connector) {
		c.send("standard", "c", repeated("Zm+/"))
		c.send("for URLs", "c", repeated("Zm-_"))
		c.send("small", "c", `"Zm9v"`)
		c.send("never set", "c", "null")
		c.updateTwice("standard", "for URLs", "small", "never set")
		c.expectSizes("v", map[string]string{"standard": "0 v", "for URLs": "0 v", "small": "0", "never set": "0"})
	})
}

func TestTheNullAfterOtherLargeTextIsReal(t *testing.T) {
	withConnectors(t, `"type":"string"`, func(c connector) {
		c.send("prose", "c", repeated("Some text. "))
		c.send("hex", "c", repeated("09af"))
		c.updateTwice("prose", "hex", "unknown")
		c.expectSizes("v", map[string]string{"prose": "0", "hex": "0", "unknown": "0"})
	})
}

func TestTheNullAfterAHugeNumericIsUnconfirmed(t *testing.T) {
	const numeric = `"type":"struct","name":"io.debezium.data.VariableScaleDecimal",` +
		`"fields":[{"field":"scale","type":"int32"},{"field":"value","type":"bytes"}]`
	withConnectors(t, numeric, func(c connector) {
		c.send("huge", "c", `{"scale":0,"value":`+repeated("BOIx")+`}`)
		c.send("small", "c", `{"scale":2,"value":"BOI="}`)
		c.updateTwice("huge", "small")
		c.expectSizes("v", map[string]string{"huge": "0 v", "small": "0"})
	})
}

func TestThePlaceholderOfAnArrayOfNumericsReplacesNoValue(t *testing.T) {
	const decimal = `{"type":"bytes","name":"org.apache.kafka.connect.data.Decimal",` +
		`"parameters":{"scale":"2","connect.decimal.precision":"%d"}}`
	const variable = `{"type":"struct","name":"io.debezium.data.VariableScaleDecimal",` +
		`"fields":[{"field":"scale","type":"int32"},{"field":"value","type":"bytes"}]}`
	for _, form := range []struct {
		items, element string
		factor         int64
	}{
		{fmt.Sprintf(decimal, 10), `%q`, 100}, {fmt.Sprintf(decimal, 50), `%q`, 100},
		{variable, `{"scale":0,"value":%q}`, 1},
	} {
		arrayOf := func(numbers string) string {
			var elements []string
			for _, n := range numbers {
				unscaled := big.NewInt(int64(n) * form.factor).Bytes()
				elements = append(elements, fmt.Sprintf(form.element, base64.StdEncoding.EncodeToString(unscaled)))
			}
			return "[" + strings.Join(elements, ",") + "]"
		}
		withConnectors(t, `"type":"array","items":`+form.items, func(c connector) {
			c.send("unchanged", "c", arrayOf("abc"))
			c.send("changed", "c", arrayOf("abc"))
			c.flush()
			c.send("unchanged", "u", arrayOf(debeziumPlaceholder))
			c.send("changed", "u", arrayOf(strings.ToUpper(debeziumPlaceholder)))
			c.flush()
			_, rows := c.mainRows()
			got := map[string]int{}
			for _, row := range rows {
				got[string(row["key"].Bytes)] = len(row["v"].Items)
			}
			if got["unchanged"] != 3 || got["changed"] != len(debeziumPlaceholder) {
				c.Errorf("%s: the arrays have the lengths %v", form.items, got)
			}
		})
	}
}

func TestAnUpdateOfThePrimaryKeyLeavesItsNullsUnconfirmed(t *testing.T) {
	withConnectors(t, vectorField, func(c connector) {
		c.send("other", "c", vectorOf(768))
		c.send("inserted", "c", "null")
		c.send("moved", "c", "null", batch.RecordHeader{Key: "__debezium.oldkey", Value: []byte(`{"id":3}`)})
		c.updateTwice("moved", "inserted")
		c.expectSizes("v", map[string]string{"other": "768", "inserted": "0", "moved": "0 v"})
	})
}

func TestTheDefaultOfBitsDoesNotReplaceALargeValue(t *testing.T) {
	inUpsertTable(t, config.TableSchema, func(w *world) {
		c := connector{w, config.TableSchema, `"type":"bytes","name":"io.debezium.data.Bits","default":"BQ=="`, false}
		c.send("unchanged", "c", repeated("qqqq"))
		c.send("changed", "c", repeated("qqqq"))
		c.send("small", "c", `"Bg=="`)
		c.flush()
		c.send("unchanged", "u", `"BQ=="`)
		c.send("changed", "u", `"Bg=="`)
		c.send("small", "u", `"BQ=="`)
		c.flush()
		c.expectSizes("v", map[string]string{"unchanged": "1 v", "changed": "1", "small": "1"})
		c.expectByKey("v", map[string]string{"unchanged": strings.Repeat("\xaa", 3000), "changed": "\x06", "small": "\x05"})
	})
}

func TestAnUnwrappedDeleteWithoutASchemaRemovesItsRow(t *testing.T) {
	inUpsertTable(t, config.TableJSON, func(w *world) {
		w.put(0, 1, "kept", `{"v":1}`)
		w.put(0, 1, "deleted", `{"v":2}`)
		w.put(0, 2, "deleted", "null")
		w.flush()
		w.expectObjects(`{"v":1}`)
	})
}
