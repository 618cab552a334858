package clusteradmin

import (
	"strings"
	"testing"

	"ottla/internal/health"
	"ottla/internal/meta/finding"
	"ottla/internal/meta/report"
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

func TestARecoveryNoticeOfAllBrokersIsReportedOnce(t *testing.T) {
	r := &report.Node{RecoveryNotices: []report.RecoveryNotice{{Message: "a recovery lost ACLs"}}}
	got := finding.List(append(health.OfNode(r), health.OfNode(r)...), "")
	if len(got) != 1 || got[0].Kind != finding.RecoveryIncomplete || !strings.Contains(got[0].Message, "lost ACLs") {
		t.Errorf("%+v", got)
	}
}
