package checkpoint

import (
	"syscall"
	"testing"

	"ottla/log/vfs"
)

func TestManifestGoesOnAfterARewriteWithoutDescriptors(t *testing.T) {
	for _, op := range []vfs.Op{vfs.OpCreate, vfs.OpSyncDir, vfs.OpOpen} {
		d := disk(t)
		f := vfs.NewFaulty(d)
		m, err := CreateManifest(f, dir, nil)
		must(t, err)
		keep, churn := folder(t, "keep", 0), folder(t, "churn", 0)
		f.Set(vfs.Rule{Ops: op, Nth: 1, Err: syscall.EMFILE})
		for range slack/2 + 2 { // a few changes past the first rewrite
			must(t, m.Add(churn))
			must(t, m.Remove(churn.Partition))
		}
		must(t, m.Add(keep))
		wantFolders(t, d.CrashClone(nil, 0), keep)
		must(t, m.Close())
	}
}
