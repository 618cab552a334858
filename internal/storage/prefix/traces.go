package prefix

import (
	"context"
	"path"
	"strconv"
	"strings"

	"ottla/internal/storage/bucket"
)

// The names in these directories begin with the generation of their writer. The directories of records are
// large, so they count only if the others are empty.
var (
	writerDirs = []string{"writers/", "journal/images/", "journal/brokers/"}
	recordDirs = []string{"shared/", "objects/"}
)

// traced returns the highest generation that has left an object in the store, or 0.
func traced(ctx context.Context, b bucket.Bucket) (Generation, error) {
	g, err := highest(ctx, b, writerDirs, func(name string) string { return name })
	if err != nil || g > 0 {
		return g, err
	}
	return highest(ctx, b, recordDirs, path.Base)
}

func highest(ctx context.Context, b bucket.Bucket, dirs []string, name func(string) string) (g Generation, _ error) {
	for _, dir := range dirs {
		err := bucket.Each(ctx, b, dir, func(info bucket.Info) {
			number, _, _ := strings.Cut(name(strings.TrimPrefix(info.Key, dir)), "-")
			if n, err := strconv.ParseInt(number, 10, 32); err == nil {
				g = max(g, Generation(n))
			}
		})
		if err != nil {
			return 0, err
		}
	}
	return g, nil
}
