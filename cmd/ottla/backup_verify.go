package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/storageadmin"
	"ottla/internal/base/phrase"
	"ottla/internal/storage/restore"
	"ottla/internal/storage/status"
)

func newBackupVerify(to *connection) *cobra.Command {
	var f restoreFlags
	c := &cobra.Command{
		Use:   "verify",
		Short: "Rehearse a restore: read one whole moment of the backup, and write nothing",
		Long: `Read and check all that "ottla cluster restore" needs for one moment, and the objects of its tiered
topics. The exit code is 1 if anything is missing or corrupt.

One broker does the reading, which needs Describe and Alter on the cluster. With --from, the command
reads the store itself and needs no cluster. That also tests your copy of the cluster's secret.`,
		Example: "  ottla backup verify\n  ottla backup verify --at 2h\n" +
			"  ottla backup verify --from s3://kafka/prod --config server.properties --secret-file cluster.secret",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			v, err := f.verify(c, to)
			if err != nil {
				return err
			}
			warnEach(c, v.Warnings)
			moment := "the moment " + admin.FormatMoment(v.Moment)
			if f.out.json() {
				err = f.out.value(c, v)
			} else if len(v.Problems) == 0 {
				fmt.Fprintf(c.OutOrStdout(), "verified %s: %s, %s, %s; a restore downloads %s\n", moment,
					count(int64(v.Topics), "topic"), count(int64(v.Partitions), "partition"),
					admin.RoundedSize(v.Bytes), admin.RoundedSize(v.DownloadBytes))
			}
			return errors.Join(err, storageFailure(moment+" cannot be restored whole", v.Problems))
		},
	}
	c.Flags().StringVar(&f.at, "at", "", "verify the last moment up to `TIME` (default: the newest): "+phrase.TimeForms)
	c.Flags().StringVar(&f.from, "from", "", "read the store at this `URL` or directory, and ask no broker")
	c.Flags().StringVar(&f.serve.file, "config", "", "with --from: a server.properties `FILE`, for ottla.storage.*")
	c.Flags().StringVar(&f.serve.secretFile, "secret-file", "",
		"with --from: `FILE` with the cluster's secret (default: the secret in $OTTLA_SECRET)")
	f.out.flag(c)
	return c
}

func (f *restoreFlags) verify(c *cobra.Command, to *connection) (v *status.BackupVerification, _ error) {
	at, err := f.moment(c)
	switch {
	case err != nil:
		return nil, err
	case f.from != "":
		o, err := f.options(c, at)
		if err == nil {
			v, err = restore.Verify(c.Context(), o)
		}
		return v, admin.ToAlter.Cannot("verify the backup", err, "")
	case c.Flags().Changed("from") || f.serve.file != "" || f.serve.secretFile != "":
		return nil, usageErrorf(c, "--config and --secret-file need --from, which must name a store")
	}
	progress := readProgress(c.ErrOrStderr())
	err = to.use(c, func(cl *kgo.Client) (err error) {
		v, err = storageadmin.VerifyBackup(c.Context(), cl, at, func(bytes int64) { progress(bytes, 0) })
		return err
	})
	return v, err
}
