package node

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"ottla/internal/base/phrase"
	"ottla/internal/meta/finding"
	"ottla/internal/meta/report"
	"ottla/log"
)

const (
	// fillingWithin is the time left from which a disk counts as filling.
	fillingWithin = time.Hour
	// reprieve is how long the space lasts with the quota that the finding advises.
	reprieve = 6 * time.Hour
	// Retention frees space in steps. So only a fall below the lowest free space of troughSteps counts, and the last
	// recentSteps of those are the fall itself.
	troughSteps, recentSteps = int(30 * time.Minute / report.Step), int(time.Minute / report.Step)
	// minGrowthTime is the shortest time over which the topics' growth is measured, and maxGrowthTime the longest.
	minGrowthTime, maxGrowthTime = 3 * time.Second, 2 * time.Minute
)

// diskGrowth finds the log directories that fill up. It looks at the logs only while the free space falls quickly.
// The zero value is ready.
type diskGrowth struct {
	mu   sync.Mutex
	dirs []dirGrowth // in the store's order
}

type dirGrowth struct {
	free []int64 // bytes, at each report.Step, oldest first
	// The topics' sizes at two times. A finding compares with older. Both are empty unless the space falls quickly.
	older, newer topicSizes
}

type topicSizes struct {
	at    time.Time
	bytes map[string]int64
}

func sizesOf(now time.Time, dir log.DirectoryInfo) topicSizes {
	sizes := topicSizes{now, map[string]int64{}}
	for _, l := range dir.Logs {
		sizes.bytes[l.Partition.Topic] += l.Size
	}
	return sizes
}

// sample is called once every report.Step.
func (g *diskGrowth) sample(now time.Time, disks []log.DiskUsage, describe func() []log.DirectoryInfo) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.dirs == nil {
		g.dirs = make([]dirGrowth, len(disks))
	}
	describe = sync.OnceValue(describe)
	for i, disk := range disks {
		d := &g.dirs[i]
		switch {
		case disk.Stalled > 0 || !d.fallsQuickly(disk):
			d.older, d.newer = topicSizes{}, topicSizes{}
		case d.older.bytes == nil:
			d.older = sizesOf(now, describe()[i])
			d.newer = d.older
		case now.Sub(d.newer.at) >= maxGrowthTime/2:
			d.older, d.newer = d.newer, sizesOf(now, describe()[i])
		}
		d.free = append(d.free[max(0, len(d.free)-troughSteps):], disk.Free)
	}
}

// fallsQuickly reports whether the space that is left would last for less than fillingWithin, both at the rate of the
// last step and at the rate at which it falls below its earlier low.
func (d *dirGrowth) fallsQuickly(disk log.DiskUsage) bool {
	if len(d.free) == 0 || disk.Total == 0 || disk.Err != nil {
		return false
	}
	recent := min(len(d.free), recentSteps)
	trough := slices.Min(d.free[:len(d.free)-recent+1])
	perStep := min(d.free[len(d.free)-1]-disk.Free, (trough-disk.Free)/int64(recent))
	return perStep > 0 && perStep > (disk.Free-disk.FreeMin)/int64(fillingWithin/report.Step)
}

// findings goes by the growth of the logs, because other programs may use the same file system.
func (g *diskGrowth) findings(
	node int32, now time.Time, disks []log.DiskUsage, dirs []log.DirectoryInfo, isShown func(topic string) bool,
) (found []finding.Raised) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for i, d := range g.dirs {
		disk, elapsed := disks[i], now.Sub(d.older.at)
		if d.older.bytes == nil || elapsed < minGrowthTime || disk.Full {
			continue
		}
		var total, most int64
		var fastest string
		for topic, size := range sizesOf(now, dirs[i]).bytes {
			grown := size - d.older.bytes[topic]
			total += grown
			if grown > most {
				most, fastest = grown, topic
			}
		}
		perSecond := func(bytes int64) float64 { return float64(bytes) / elapsed.Seconds() }
		seconds := float64(max(0, disk.Free-disk.FreeMin)) / perSecond(total)
		if total <= 0 || seconds > fillingWithin.Seconds() {
			continue
		}
		left := phrase.RoundedDuration(time.Duration(seconds * float64(time.Second)))
		f := finding.DiskFilling.At(node, "%s on node %d has %s free, and at the present rate refuses writes in about %s",
			absolute(disk.Path), node, phrase.RoundedSize(disk.Free), left)
		if isShown(fastest) {
			f.Fact += fmt.Sprintf(". Topic %s grows by %s/s", fastest, phrase.RoundedSize(int64(perSecond(most))))
			f.Name, f.MaxWriteRate = fastest, float64(max(1, disk.Free-disk.FreeMin))/reprieve.Seconds()
		}
		found = append(found, f)
	}
	return found
}
