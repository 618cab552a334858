package main

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"ottla/internal/admin"
	"ottla/internal/storage"
	"ottla/internal/storage/backup/archive"
	"ottla/internal/storage/bucket"
	"ottla/protocol/config"
)

type backupCopyFlags struct {
	restoreFlags
	to, toConfig string
	skipVerify   bool
}

func newBackupCopy() *cobra.Command {
	var f backupCopyFlags
	c := &cobra.Command{
		Use:   "copy --from URL --to URL",
		Short: "Keep a second copy of the backup in another store",
		Long: `Copy the backup, with the tiered records that it needs, while the cluster runs. The command reads
the store itself, checks each object, and needs neither a broker nor the cluster's secret.

Run it regularly. Each run copies what is new, reads the whole copy and replaces what is corrupt. Then
it deletes from the copy what has left the backup, so erased records leave the copy too, as soon as a
write-once bucket allows that. An interrupted run leaves the moments of the last one. The target must
be empty, or an earlier copy that no cluster has been restored from.

"ottla cluster restore" and "ottla backup verify" take the copy as --from. It has no journal and no
Iceberg tables. The exit code is 1 if any moment is missing from the copy or damaged in it.`,
		Example: "  ottla backup copy --from s3://kafka/prod --config server.properties --to /mnt/offsite/prod\n" +
			"  ottla backup copy --from s3://kafka/prod --config server.properties --to gs://offsite/prod " +
			"--to-config offsite.properties",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if f.from == "" || f.to == "" {
				return usageErrorf(c, "--from and --to are required: name the cluster's store, and the copy's")
			}
			r, err := f.copy(c)
			if err != nil {
				return fmt.Errorf("cannot copy the backup: %w", err)
			}
			if r.Undeleted > 0 {
				warnEach(c, []string{fmt.Sprintf("the copy's store keeps %s until a later run may delete them: %s",
					count(int64(r.Undeleted), "expired object"), r.Refusal)})
			}
			if f.out.json() {
				err = f.out.value(c, r)
			} else {
				fmt.Fprintf(c.OutOrStdout(), "copied %s (%s) and deleted %d; the copy reaches from %s to %s\n",
					count(int64(r.Copied), "object"), admin.RoundedSize(r.Bytes), r.Deleted,
					admin.FormatMoment(r.Oldest), admin.FormatMoment(r.Newest))
			}
			return errors.Join(err, storageFailure("the copy is up to date, but some moments are lost or damaged", r.Problems))
		},
	}
	c.Flags().StringVar(&f.from, "from", "", "the cluster's store, as a `URL` or a directory; required")
	c.Flags().StringVar(&f.to, "to", "", "the copy's store, as a `URL` or a directory; required")
	c.Flags().StringVar(&f.serve.file, "config", "", "a server.properties `FILE`, for ottla.storage.*")
	c.Flags().StringVar(&f.toConfig, "to-config", "",
		"a `FILE` with ottla.storage.* for a bucket of --to (default: those of --from, for the same scheme)")
	c.Flags().BoolVar(&f.skipVerify, "skip-verify", false,
		"do not read the objects of earlier runs again, which leaves corrupt ones unnoticed")
	f.out.flag(c)
	return c
}

func (f *backupCopyFlags) copy(c *cobra.Command) (*archive.CopyReport, error) {
	from, fromErr := f.store()
	to, toErr := storeURL(f.to)
	if err := errors.Join(fromErr, toErr); err != nil {
		return nil, err
	}
	var target bucket.Config
	scheme, _, _ := strings.Cut(to, ":")
	switch {
	case f.toConfig != "":
		v, err := f.targetSettings()
		if err != nil {
			return nil, fmt.Errorf("--to-config: %w", err)
		}
		target = storage.BucketConfig(v)
	case strings.HasPrefix(from.URL, scheme+":"): // no other kind of store may get the credentials
		target = from
	}
	target.URL, target.TableFileMode = to, 0
	if target.Endpoint == from.Endpoint && strings.HasPrefix(realLocation(to)+"/", realLocation(from.URL)+"/") {
		return nil, errors.New("--to is within the store of --from: choose another place")
	}
	original, err := bucket.Open(from)
	if err != nil {
		return nil, fmt.Errorf("the store of --from, with the settings of --config: %w", err)
	}
	second, err := bucket.Open(target)
	if err != nil {
		return nil, fmt.Errorf("the store of --to, with the settings of --to-config: %w", err)
	}
	progress := readProgress(c.ErrOrStderr())
	return archive.Copy(c.Context(), archive.CopyOptions{
		From: original, To: second, SkipVerify: f.skipVerify, Progress: func(bytes int64) { progress(bytes, 0) },
	})
}

// realLocation makes the URLs of stores comparable. It follows the symbolic links in the part of a directory's path
// that exists, and leaves errors to the store.
func realLocation(store string) string {
	u, err := url.Parse(store)
	if err != nil || u.Scheme != "file" {
		return path.Clean(store)
	}
	dir, rest := path.Clean(u.Path), ""
	for dir != path.Dir(dir) {
		if resolved, err := filepath.EvalSymlinks(dir); err == nil {
			return path.Join(resolved, rest)
		}
		dir, rest = path.Dir(dir), path.Join(path.Base(dir), rest)
	}
	return path.Clean(u.Path)
}

// targetSettings ignores the variables that override settings, because they describe the cluster's store.
func (f *backupCopyFlags) targetSettings() (config.Values, error) {
	file, err := os.Open(f.toConfig)
	if err != nil {
		return config.Values{}, err
	}
	defer file.Close() // read only: nothing to lose
	properties, err := config.ParseProperties(file)
	if err != nil {
		return config.Values{}, err
	}
	return f.resolve(properties)
}
