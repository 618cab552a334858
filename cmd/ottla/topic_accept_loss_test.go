package main

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/clusteradmin"
	"ottla/protocol"
)

func TestAcceptLossWarnsOfSplitTransactionsOnlyAfterALoss(t *testing.T) {
	for name, test := range map[string]struct {
		lost []clusteradmin.Loss
		want bool
	}{
		"the election failed": {nil, false},
		"the catalog":         {[]clusteradmin.Loss{{Topic: protocol.CatalogTopic}}, false},
		"a topic":             {[]clusteradmin.Loss{{Topic: "orders"}}, true},
	} {
		var out strings.Builder
		printLosses(&out, test.lost, clusteradmin.Loss.Result)
		if strings.Contains(out.String(), splitTransactions) != test.want {
			t.Errorf("%s: %q", name, out.String())
		}
	}
}

func TestAcceptLossNamesTheCommandThatRestoresFromTheBackup(t *testing.T) {
	b := startBroker(t)
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.address))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	b.says(t, "", "topic create orders")
	if advice := backupAdvice(t.Context(), cl, "orders"); advice != "" {
		t.Errorf("without a backup: %q", advice)
	}
	b.says(t, "", "config set cluster ottla.backup.enable=true")
	b.says(t, "", "storage flush")
	advice := backupAdvice(t.Context(), cl, "orders")
	_, command, _ := strings.Cut(advice, "ottla ")
	if !strings.HasPrefix(command, "topic restore orders --as orders-restored --at ") {
		t.Fatalf("with a backup: %q", advice)
	}
	b.says(t, "", strings.TrimSpace(command))
}
