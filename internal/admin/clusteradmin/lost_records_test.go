package clusteradmin

import (
	"strings"
	"testing"

	"ottla/internal/storage/status"
	"ottla/protocol"
)

func TestTheLossOfTheCatalogIsNotDescribedAsALossOfRecords(t *testing.T) {
	l := Loss{Topic: protocol.CatalogTopic, online: &status.Offsets{}}
	for _, text := range []string{l.Forecast(), l.Result()} {
		if !strings.Contains(text, "objects") || strings.Contains(text, "records of the lost disk") {
			t.Error(text)
		}
	}
}
