package docs

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/storageadmin"
	"ottla/protocol/config"
)

const tablesPage, jsonLines = "docs/use/tables.md", "From JSON lines to typed columns"

func TestTablesFromTheShell(t *testing.T) {
	runSections(t, newShell(t), gettingStarted+" "+tablesPage+" docs/use/upsert-tables.md", "Start a node",
		"Fill a table", jsonLines, "Modes", "Retention and lag", "Deleting", "Keep the latest value of each key",
		"Copy a database table with Debezium")
}

// commitATable makes a node export the metrics of tables.
func commitATable(t *testing.T, client *kgo.Client) {
	configs := map[string]*string{config.IcebergMode: new(config.TableKeyValue)}
	_, err := kadm.NewClient(client).CreateTopic(t.Context(), 1, 1, configs, "clicks")
	must(t, err)
	flushed, err := storageadmin.FlushStorage(t.Context(), client, "clicks")
	must(t, err)
	must(t, storageadmin.JoinLines(flushed.Problems))
}
