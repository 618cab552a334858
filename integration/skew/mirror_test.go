//go:build skew

package skew

import (
	"slices"
	"testing"

	"ottla/controller/record"
)

func TestAMirrorNeedsTheUpgradeFinalized(t *testing.T) {
	fromEachRelease(t, func(t *testing.T, old, now build) {
		if old.level >= record.LevelOfMirrors {
			t.Skipf("%s has mirrors", old.name)
		}
		source, target := newNode(t), newNode(t)
		source.start(now)
		source.fill("events")
		create := []string{"mirror", "create", "old", "--from", source.Address}
		target.start(old)
		target.ottla(now, 1, "older version", create...)
		target.stop()

		target.start(now)
		target.ottla(now, 1, "ottla cluster finalize", append(create, "--dry-run")...)
		target.ottla(now, 1, "ottla cluster finalize", create...)
		target.stop()
		target.start(old) // the refusal has left nothing that prevents a rollback
		target.stop()

		target.start(now)
		target.awaitClock()
		target.ottla(now, 0, "the upgrade is finalized", "cluster", "finalize")
		target.awaitLevel(now.level)
		target.pipe(now, "", create...)
		target.pipe(now, "", "mirror", "status", "old", "--wait", "1m")
		target.check("events")
	})
}

func TestEachReleaseCanBeMirrored(t *testing.T) {
	fromEachRelease(t, func(t *testing.T, old, now build) {
		source, target := newNode(t), newNode(t)
		source.start(old)
		target.start(now)
		source.pipe(now, "", "topic", "create", "events", "--partitions", "1")
		source.pipe(now, "consumed\ncopied\n", "produce", "events")
		consume := []string{"consume", "events", "--group", "readers", "--count"}
		source.pipe(now, "", append(consume, "1")...)

		target.pipe(now, "", "mirror", "create", "old", "--from", source.Address)
		target.pipe(now, "", "mirror", "status", "old", "--wait", "1m")
		target.pipe(now, "", "mirror", "forward", "old")
		target.pipe(now, "forwarded\n", "produce", "events")
		target.pipe(now, "", "mirror", "promote", "old")
		target.pipe(now, "appended\n", "produce", "events")

		want := []string{"copied", "forwarded", "appended"}
		if got := target.pipe(now, "", append(consume, "3")...); !slices.Equal(got, want) {
			t.Errorf("the group continues with %v, want %v", got, want)
		}
		if got := source.pipe(now, "", append(consume, "2")...); !slices.Equal(got, want[:2]) {
			t.Errorf("on the source the group continues with %v, want %v", got, want[:2])
		}
	})
}
