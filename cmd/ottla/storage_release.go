package main

import (
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/storageadmin"
)

func newStorageRelease(to *connection) *cobra.Command {
	var accepted bool
	c := &cobra.Command{
		Use:   "release",
		Short: "Delete the objects that were kept after a recovery although no partition uses them",
		Long: `After a recovery, a restore, a reclaim or an unclean election of __ottla_objects, the cluster keeps
the objects that fit no partition, and health reports objects_spared. They may be the only copy of
records, such as those of a deleted topic or those whose offsets have been used again.

This command has them deleted, after ottla.storage.delete.delay.ms. Run "ottla storage verify" first.
It refuses while a tiered partition has no working leader, and needs Describe and Alter on the cluster.`,
		Example: "  ottla storage release --accept-loss",
		Args:    cobra.NoArgs,
		RunE: to.withStorageClient(func(c *cobra.Command, cl *kgo.Client, _ string) error {
			kept, err := storageadmin.ReleaseStorage(c.Context(), cl, accepted)
			if err != nil {
				return err
			}
			if !accepted {
				return fmt.Errorf("this deletes all unlisted objects, which may be the only copy of records; the last "+
					"search found %s. To accept the loss, add --accept-loss", count(int64(kept), "object"))
			}
			fmt.Fprintln(c.OutOrStdout(), "the unlisted objects will be deleted")
			return nil
		}),
	}
	c.Flags().BoolVar(&accepted, "accept-loss", false, "accept the loss of the objects' records")
	return c
}
