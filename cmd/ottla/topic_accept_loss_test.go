package main

import (
	"strings"
	"testing"

	"ottla/internal/admin"
	"ottla/protocol"
)

func TestAcceptLossWarnsOfSplitTransactionsOnlyAfterALoss(t *testing.T) {
	for name, test := range map[string]struct {
		lost []admin.Loss
		want bool
	}{
		"the election failed": {nil, false},
		"the catalog":         {[]admin.Loss{{Topic: protocol.CatalogTopic}}, false},
		"a topic":             {[]admin.Loss{{Topic: "orders"}}, true},
	} {
		var out strings.Builder
		printLosses(&out, test.lost, admin.Loss.Result)
		if strings.Contains(out.String(), splitTransactions) != test.want {
			t.Errorf("%s: %q", name, out.String())
		}
	}
}
