package cluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/agreement"
	"ottla/internal/admin"
	"ottla/internal/admin/clusteradmin"
	"ottla/internal/admin/storageadmin"
	"ottla/internal/meta/finding"
	"ottla/internal/storage/bucket"
)

func TestWhatBackupVerifyFindsIsReportedAtOnceAndRepaired(t *testing.T) {
	for name, damage := range map[string]func(*momentRig, bucket.Info){
		"deleted": func(r *momentRig, pack bucket.Info) {
			r.check(r.store().Bucket.Delete(r.t.Context(), []string{pack.Key}))
		},
		"corrupt": func(r *momentRig, pack bucket.Info) {
			content, err := bucket.ReadAll(r.t.Context(), r.store().Bucket, pack)
			r.check(err)
			content[len(content)-1]++
			r.check(bucket.PutBytes(r.t.Context(), r.store().Bucket, pack.Key, content))
		},
	} {
		t.Run(name, func(t *testing.T) {
			withMomentRig(t, func(t *testing.T, r *momentRig) {
				r.createTopic("a", 1)
				r.advance(0, 3, "a")
				r.moment()
				for _, pack := range r.list("backup/packs/") {
					damage(r, pack)
				}
				cl := r.nodes[0].client(t)
				seeds := admin.Seeds{Addresses: []string{r.address(0)}, Options: []kgo.Opt{kgo.Dialer(r.network.Dial)}}
				expect := func(when string, problems int, want ...finding.Severity) {
					t.Helper()
					v, err := storageadmin.VerifyBackup(t.Context(), cl, time.Time{}, func(int64) {})
					if err != nil || len(v.Problems) != problems {
						t.Fatalf("%s, verify gives %+v, %v", when, v, err)
					}
					findings, err := clusteradmin.CheckHealth(t.Context(), seeds)
					r.check(err)
					r.check(agreement.Check(findings, []string{agreement.Scrape(r.nodes[0].Node)}))
					if !slices.EqualFunc(findings, want, func(f finding.Finding, s finding.Severity) bool {
						return f.Kind == finding.BackupDamaged && f.Severity == s
					}) {
						t.Fatalf("%s, health has %+v", when, findings)
					}
				}
				dismiss := func() error {
					_, err := clusteradmin.Dismiss(t.Context(), seeds, cl, []finding.Kind{finding.BackupDamaged})
					return err
				}
				expect("at first", 1, finding.Problem)
				if dismiss() == nil {
					t.Error("a present problem was dismissed")
				}
				time.Sleep(time.Minute)
				expect("after the repair", 0, finding.Warning)
				r.check(dismiss())
				expect("after the dismissal", 0)
			})
		})
	}
}

func TestABackupThatVerifyFindsGoneIsReportedAtOnce(t *testing.T) {
	withMomentRig(t, func(t *testing.T, r *momentRig) {
		r.createTopic("a", 1)
		r.advance(0, 3, "a")
		r.moment()
		r.removeAllBut("backup/", nil)
		if v, err := storageadmin.VerifyBackup(t.Context(), r.nodes[0].client(t), time.Time{}, func(int64) {}); err == nil {
			t.Fatalf("verify gives %+v", v)
		}
		if r.countFindings(0, finding.BackupDamaged) != 1 {
			t.Errorf("health says: %s", r.health(0))
		}
		time.Sleep(time.Minute)
		if said := r.health(0); !strings.Contains(said, "The repair waits") || !strings.Contains(said, "had-backup/") {
			t.Errorf("health says: %s", said)
		}
		r.removeAllBut("backup/", nil)
		r.removeAllBut("had-backup/", nil)
		time.Sleep(5 * time.Minute)
		v, err := storageadmin.VerifyBackup(t.Context(), r.nodes[0].client(t), time.Time{}, func(int64) {})
		if err != nil || len(v.Problems) > 0 || r.countFindings(0, finding.BackupDamaged) > 0 {
			t.Errorf("later, verify gives %+v, %v, and health says: %s", v, err, r.health(0))
		}
	})
}

func TestATableFileThatVerifyFindsCorruptIsReportedUntilItIsBack(t *testing.T) {
	withMomentRig(t, func(t *testing.T, r *momentRig) {
		r.createTopic("a", 1)
		r.setMode("a", "key_value")
		r.writeValues("a", 0, "one", "two")
		r.flush("a")
		time.Sleep(time.Minute)
		files, store := r.list("tables/"), r.store().Bucket
		file := files[slices.IndexFunc(files, func(i bucket.Info) bool { return strings.HasSuffix(i.Key, ".parquet") })]
		content, err := bucket.ReadAll(t.Context(), store, file)
		r.check(err)
		r.check(bucket.PutBytes(t.Context(), store, file.Key, make([]byte, len(content))))
		if v, err := storageadmin.VerifyStorage(t.Context(), r.nodes[0].client(t), "a", true); err != nil || len(v.Problems) != 1 {
			t.Fatalf("verify gives %+v, %v", v, err)
		}
		for range 2 {
			if said := r.health(0); !strings.Contains(said, "a file is missing or corrupt") {
				t.Errorf("health says: %s", said)
			}
			time.Sleep(time.Minute)
		}
		r.check(bucket.PutBytes(t.Context(), store, file.Key, content))
		r.awaitHealth(0, "")
	})
}
