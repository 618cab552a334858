//go:build browser

package browser

import (
	"fmt"
	"strings"
	"testing"

	"ottla/internal/registry/schema"
)

func TestASubjectIsRegisteredEvolvedAndDeleted(t *testing.T) {
	t.Parallel()
	eachCluster(t, func(t *testing.T, c *cluster) {
		const subject = "crm/person " + markup
		person := func(more string) string {
			return fmt.Sprintf(`{"type":"record","name":"Person","doc":%q,"fields":[{"name":"home","type":"Address"}%s]}`,
				markup, more)
		}
		c.register(t, "crm/address", schema.Avro, `{"type":"record","name":"Address","fields":[]}`)
		b := c.visit(t)
		b.open("/console/schemas")
		b.press("Register a schema")
		b.fill("subject", subject, "schema", person(""))
		b.press("Register")
		b.see("The registry refused the request", "Address")
		b.fill("references", "Address=crm/address:1")
		b.press("Register")
		b.see("registered as version 1", subject, `"name": "Person"`)
		b.screenshot("schema-with-reference")
		b.press("crm/address, version 1")
		b.press("Delete subject")
		b.confirm()
		b.see("The registry refused the request")
		b.open("/console/schema", "name", "crm/address")
		b.press(subject + ", version 1")

		b.press("Check or add a version")
		b.press("Check compatibility")
		b.see("The schema is compatible")
		b.fill("schema", person(`,{"name":"age","type":"int"}`))
		b.press("Register")
		b.see("The schema was not registered", "Field 'age'", "The compatibility level is BACKWARD")
		b.fill("schema", person(`,{"name":"age","type":"int","default":0}`))
		b.press("Register")
		b.press("What changed")
		if added := b.text(".diff .added"); !strings.Contains(added, `"age"`) || strings.Contains(added, "home") {
			t.Errorf("added: %s", added)
		}
		b.press("Schema")
		b.fill("level", "FULL")
		b.press("Save")
		b.open("/console/schemas", "q", "crm/", "sort", "-version")
		b.see("Schema id "+subject+" Avro FULL 2", "crm/address Avro BACKWARD 1")
		b.screenshot("schemas-filled")
		b.press("Save")
		b.see("Set the compatibility level to BACKWARD")
		b.press(subject)
		b.fill("level", "")
		b.press("Save")
		b.see("Default (BACKWARD)")

		b.press("Delete version")
		b.confirm()
		b.see("Version 2 Deleted")
		b.press("Delete version permanently")
		b.confirm()
		b.see(subject + " Avro BACKWARD 1")
		b.press(subject)
		b.press("Delete subject")
		b.confirm()
		b.open("/console/schemas", "deleted", "1")
		b.see(subject + " Deleted")
		b.press(subject)
		b.press("Delete subject permanently")
		b.confirm()
		b.open("/console/schema", "name", subject)
		b.see("Not found")
	})
}

func TestAReadOnlyConsoleOffersNoChangeOfASubject(t *testing.T) {
	t.Parallel()
	open.register(t, "frozen", schema.JSON, `{"type":"object"}`)
	b := open.visitNode(t, readOnlyNode)
	for _, path := range []string{"schemas", "schema", "schema/diff"} {
		b.open("/console/"+path, "name", "frozen")
		if b.see("frozen"); b.has("main form[method=post], main a.primary") {
			t.Errorf("%s offers a change", path)
		}
	}
	b.press("Check a schema")
	b.fill("schema", `{"type":"string"}`)
	b.press("Check compatibility")
	b.see("does not pass the check")
	b.screenshot("schema-check-read-only")
	b.post("/console/schema/delete?name=frozen")
	b.see("The console is read-only")
}
