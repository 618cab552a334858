package admin

import (
	"testing"

	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
)

func TestHealthReportsRecordsThatAMirrorHasMissed(t *testing.T) {
	for text, missed := range map[string]bool{
		"orders-0, orders-1: the source deleted offsets 5 to 9 before they were copied": true,
		"orders-0: " + api.QuotaWarning:                   false,
		"Topic orders: it has messages of format 0 or 1.": false,
	} {
		for _, topic := range []api.Topic{levelTopic, {State: state.Promoted}} {
			findings := mirrorFindings(mirrorOf(topic, api.Report{Warnings: []api.Finding{{Topic: "orders", Text: text}}}))
			doctor := diagnoseHealth(findings, nil, nil)[0].Status
			if MirrorCaveat(findings) != "" != missed || doctor == StatusWarning != missed || Problems(findings) > 0 {
				t.Errorf("%q: got %+v, which doctor rates %s", text, findings, doctor)
			}
		}
	}
}
