package main

import (
	"strings"
	"testing"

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
