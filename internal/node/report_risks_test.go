package node

import (
	"log/slog"
	"slices"
	"testing"

	"ottla/internal/admin/groupadmin"
	"ottla/internal/meta/report"
	"ottla/internal/queue/push"
	"ottla/protocol"
	"ottla/protocol/config"
)

func TestARiskIsReportedOnceTheClusterUsesWhatItAffects(t *testing.T) {
	dir := t.TempDir()
	originOn := func(volume string) *push.Origin {
		return push.NewOrigin(dir, slog.New(slog.DiscardHandler), func(string) string { return volume })
	}
	withDirectory(t, 1, func(d directoryTest) {
		expect := func(f riskFinder, origin *push.Origin, want ...string) {
			d.Helper()
			f.image = d.node.metadata.Image
			found := report.Node{Risks: f.find()}
			d.node.queues.Origin = origin
			for _, feature := range d.node.features {
				if feature.Report != nil {
					feature.Report(&found, f.image(), func(protocol.Resource) bool { return true })
				}
			}
			var kinds []string
			for _, risk := range found.Risks {
				kinds = append(kinds, risk.Kind)
			}
			if !slices.Equal(kinds, want) {
				d.Errorf("found %q, want %q", kinds, want)
			}
		}
		risky := riskFinder{networkDirs: []string{"/mnt/nfs"}}
		expect(risky, originOn(""), "disk_remote")
		d.check(groupadmin.SetGroupConfigs(d.deadline(), d.kafka, "q", map[string]*string{
			config.PushURL: new("https://a.test"), config.PushSecret: new("whsec_AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"),
		}))
		expect(risky, originOn(""), "disk_remote", "secrets_unencrypted", "push_unguarded")
		expect(riskFinder{sealsSecrets: true}, originOn("vol-1"))
	})
}
