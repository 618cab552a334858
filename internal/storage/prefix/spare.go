package prefix

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"ottla/internal/storage/bucket"
)

// SpareDir holds an object for each generation that began with a catalog that may be incomplete. Release
// deletes them to let the unlisted objects go.
const SpareDir = "keep-unlisted/"

// Spare asks every later owner to keep the unlisted objects of the generations before g.
func Spare(ctx context.Context, b bucket.Bucket, g Generation) error {
	text := fmt.Sprintf("While this object exists, ottla keeps the objects from before generation %d that its "+
		"catalog does not list. `ottla storage release` gives them up.\n", g)
	if err := bucket.PutBytes(ctx, b, fmt.Sprint(SpareDir, g), []byte(text)); err != nil {
		return fmt.Errorf("protect the objects of earlier generations: %w", err)
	}
	return nil
}

// eachSpare visits the objects that Spare has written.
func eachSpare(ctx context.Context, b bucket.Bucket, visit func(key string, g Generation)) error {
	return bucket.Each(ctx, b, SpareDir, func(info bucket.Info) {
		if n, err := strconv.ParseInt(strings.TrimPrefix(info.Key, SpareDir), 10, 32); err == nil {
			visit(info.Key, Generation(n))
		}
	})
}

// SparedBefore returns the highest generation that was passed to Spare, or 0.
func SparedBefore(ctx context.Context, b bucket.Bucket) (highest Generation, _ error) {
	err := eachSpare(ctx, b, func(_ string, g Generation) { highest = max(highest, g) })
	return highest, err
}

// Release undoes every Spare.
func Release(ctx context.Context, b bucket.Bucket) error {
	var keys []string
	err := eachSpare(ctx, b, func(key string, _ Generation) { keys = append(keys, key) })
	if err == nil && len(keys) > 0 {
		err = b.Delete(ctx, keys)
	}
	if err != nil {
		return fmt.Errorf("delete %s: %w", SpareDir, err)
	}
	return nil
}
