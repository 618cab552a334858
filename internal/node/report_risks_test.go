package node

import (
	"log/slog"
	"slices"
	"testing"

	"ottla/internal/admin"
	"ottla/internal/queue/push"
	"ottla/protocol/config"
)

func TestARiskIsReportedOnceTheClusterUsesWhatItAffects(t *testing.T) {
	dir := t.TempDir()
	originOn := func(volume string) *push.Origin {
		return push.NewOrigin(dir, slog.New(slog.DiscardHandler), func(string) string { return volume })
	}
	withDirectory(t, 1, func(d directoryTest) {
		expect := func(f riskFinder, want ...string) {
			d.Helper()
			f.image = d.node.metadata.Image
			var kinds []string
			for _, risk := range f.find() {
				kinds = append(kinds, risk.Kind)
			}
			if !slices.Equal(kinds, want) {
				d.Errorf("found %q, want %q", kinds, want)
			}
		}
		risky := riskFinder{networkDirs: []string{"/mnt/nfs"}, pushOrigin: originOn("")}
		expect(risky, "disk_remote")
		d.check(admin.SetGroupConfigs(d.deadline(), d.kafka, "q", map[string]*string{
			config.PushURL: new("https://a.test"), config.PushSecret: new("whsec_AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"),
		}))
		expect(risky, "disk_remote", "push_unguarded", "secrets_unencrypted")
		expect(riskFinder{pushOrigin: originOn("vol-1"), sealsSecrets: true})
	})
}
