//go:build clients

package docs

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"ottla/integration/lake"
)

// duckDB stands for `duckdb -csv -c SQL`, with the extensions of the Python packages in place of downloads.
const duckDB = `
import csv, duckdb, importlib.resources, sys
db = duckdb.connect(config={"autoinstall_known_extensions": False})
db.sql("SET enable_progress_bar = false")
for name in "httpfs", "avro", "iceberg":
    db.load_extension(str(next(importlib.resources.files("duckdb_extension_" + name).rglob("*.duckdb_extension"))))
result = db.sql(sys.argv[-1])
csv.writer(sys.stdout, lineterminator="\n").writerows([result.columns] + result.fetchall())
`

// newLakeShell returns a shell, a Python that has the table readers, and a script that defines the command duckdb.
func newLakeShell(t *testing.T) (s *shell, python, defineDuckDB string) {
	python, err := lake.Python(t.Context())
	must(t, err)
	s = newShell(t)
	s.env = append(s.env, "AWS_EC2_METADATA_DISABLED=true")
	must(t, os.WriteFile(filepath.Join(s.dir, "cli.py"), []byte(duckDB), 0o644))
	return s, python, fmt.Sprintf("duckdb() { %q cli.py \"$@\"; }\n", python)
}

func TestClientExampleTables(t *testing.T) {
	s, python, defineDuckDB := newLakeShell(t)
	_, blocks := parse(read(t, gettingStarted) + read(t, tablesPage))
	text := func(heading, language string) string {
		i := slices.IndexFunc(blocks, func(b block) bool { return b.heading == heading && b.language == language })
		if i < 0 {
			t.Fatalf("the manual has no %s block below the heading %q", language, heading)
		}
		return blocks[i].text
	}
	attach, _, _ := strings.Cut(text("Query it", "sh"), "SELECT")
	out := s.run(t, defineDuckDB+
		text("Start a node", "sh")+text("Fill a table", "sh")+text("Query it", "sh")+text("Modes", "sh")+
		fmt.Sprintf("%s\"'%s'\n", attach, text("The side table", "sql"))+
		text(jsonLines, "sh")+"ottla storage flush visits\n"+
		fmt.Sprintf("%s\"'%s'\n", attach, text(jsonLines, "sql"))+
		fmt.Sprintf("%q - <<'EOF'\n%sEOF\n", python, text("pyiceberg", "python")))
	for _, want := range []string{text("Query it", "text"), "not Avro", "home,12.0", "amount: [[42]]"} {
		if !strings.Contains(out, want) {
			t.Errorf("the output lacks %q:\n%s", want, out)
		}
	}
}
