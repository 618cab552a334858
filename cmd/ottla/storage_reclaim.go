package main

import (
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/storageadmin"
)

func newStorageReclaim(to *connection) *cobra.Command {
	var acceptLoss bool
	c := &cobra.Command{
		Use:   "reclaim",
		Short: "Take the object store back after a mistaken restore, or after it has lost objects",
		Long: `A restore or recovery takes the object store over, and the old cluster's tiered topics then refuse
writes. To keep the old cluster instead, stop the new one and run this command against the old one.
It takes about 20 seconds if the new cluster was killed, and refuses while that is still writing.

The records that clients wrote to the new cluster do not come back. Each leader then lists its objects
again, and takes those that the other cluster has merged or compacted, unless that involved such
records. "ottla storage verify" reports what is missing. In a cluster that owns its store the command
only repeats that listing, which finds the objects that you have put back.

The brokers do not write a store that is empty, or an outdated copy. If its objects cannot be put
back, --accept-loss goes on with it. The brokers then upload again what their disks still have.
Check first that the store is mounted, and that ottla.storage.url is right.

The command refuses if a backup or disk snapshot of this cluster has taken the store. Stop that copy,
and run "ottla cluster restore".

The command needs Describe and Alter on the cluster.`,
		Example: "  ottla storage reclaim",
		Args:    cobra.NoArgs,
		RunE: to.withStorageClient(func(c *cobra.Command, cl *kgo.Client, _ string) error {
			reclaim := storageadmin.ReclaimStorage
			if acceptLoss {
				reclaim = storageadmin.AcceptStorageLoss
			}
			if err := reclaim(c.Context(), cl); err != nil {
				return err
			}
			fmt.Fprintln(c.OutOrStdout(), `the object store belongs to this cluster; check it with "ottla storage verify"`)
			return nil
		}),
	}
	c.Flags().BoolVar(&acceptLoss, "accept-loss", false, "go on with a store that is empty or an outdated copy")
	return c
}
