package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"ottla/integration/volume"
)

var (
	disks = flag.String("disk", "", "disk workloads: comma-separated modelled volumes, each as latency in ms, "+
		"IOPS and MB/s, such as \"1 3000 125\"; needs root (default: the local disk)")
	fileSystems = flag.String("fs", "", "comma-separated file systems of -disk: ext4 (the default) or xfs")
	roundTrip   = flag.Duration("round-trip", 2*time.Millisecond, "round trip between the nodes of disk-zones")
	diskDepth   = flag.Int("in-flight", 6, "disk workloads: produce requests in flight on each connection")
	withBare    = flag.Bool("bare", true, "disk workloads: also measure a bare loop of appends and syncs")
)

// diskWorkload is a load for which the disk is the scarce part. -run takes its name or its group.
type diskWorkload struct {
	group, name, what string
	layout            layout
	run, bare         diskRun // bare is nil if there is no such loop
}

// diskRun begins with the limits lifted, and measures within diskBed.limited.
type diskRun func(context.Context, *diskBed) ([]figure, error)

type layout struct {
	nodes int
	zones bool // the nodes reach each other through relays
	cold  bool // the runs restart nodes, so a warm-up would not last
}

var (
	oneNode, threeNodes = layout{nodes: 1}, layout{nodes: clusterSize}
	oneCold, threeCold  = layout{nodes: 1, cold: true}, layout{nodes: clusterSize, cold: true}
	threeZones          = layout{nodes: clusterSize, zones: true}
	threeSick           = layout{nodes: clusterSize, zones: true, cold: true}

	flood6  = flood{producers: 6, batch: 16 << 10, partitions: 12}
	flood48 = flood{producers: 48, batch: 16 << 10, partitions: 96}
	flood1  = flood{producers: 1, batch: 128 << 10, partitions: 1}
	paced40 = pacedLoad{pace{perSecond: 4000, recordBytes: 10_000, partitions: 48}, 5 * time.Second}
	paced1  = pacedLoad{pace{perSecond: 1000, recordBytes: 1024, partitions: 12}, 3 * time.Second}

	bareLoop = variant{name: "bare loop"}
)

var diskWorkloads = []diskWorkload{
	{"disk", "disk-6", "6 producers, 16 KiB, 12 partitions", oneNode, flood6.run, flood6.bare},
	{"disk", "disk-48", "48 producers, 16 KiB, 96 partitions", oneNode, flood48.run, flood48.bare},
	{"disk", "disk-1", "1 producer, 128 KiB", oneNode, flood1.run, flood1.bare},
	{"disk", "disk-fresh", "a consumer of fresh records", oneNode, consumeFresh, nil},
	{"disk", "disk-p99-40", "40 MB/s, 48 partitions", oneNode, paced40.run, paced40.bare},
	{"disk", "disk-p99-1", "1 MB/s, 12 partitions", oneNode, paced1.run, paced1.bare},
	{"disk-cluster", "disk-cluster-6", "three nodes, 6 producers", threeNodes, flood6.run, nil},
	{"disk-cluster", "disk-cluster-48", "three nodes, 48 producers", threeNodes, flood48.run, nil},
	{"disk-cluster", "disk-cluster-1", "three nodes, 1 producer", threeNodes, flood1.run, nil},
	{"disk-background", "disk-backfill", "30 MB/s and a cold backfill", oneNode, during(coldBackfill), nil},
	{"disk-background", "disk-compaction", "30 MB/s and compaction", oneNode, during(compaction), nil},
	{"disk-background", "disk-replica", "30 MB/s and a returning replica", threeCold, during(returningReplica), nil},
	{"disk-zones", "disk-zones-6", "three zones, 6 producers", threeZones, flood6.run, nil},
	{"disk-zones", "disk-zones-48", "three zones, 48 producers", threeZones, flood48.run, nil},
	{"disk-zones", "disk-zones-1", "three zones, 1 producer", threeZones, flood1.run, nil},
	{"disk-zones", "disk-zones-p99", "three zones, 1 MB/s", threeZones, paced1.run, nil},
	{"disk-restart", "disk-start", "a start after a clean shutdown", oneCold, timeStart, nil},
	{"disk-restart", "disk-failover", "three nodes, kill -9 of a leader", threeCold, timeFailover, nil},
	sickWorkload("200ms", "a disk with 200 ms of latency", sickNode{sickness: slowDisk(200 * time.Millisecond)}),
	sickWorkload("1s", "a disk with 1 s of latency", sickNode{sickness: slowDisk(time.Second)}),
	sickWorkload("cpu", "starved of CPU", sickNode{sickness: starved}),
	sickWorkload("hung", "a hung disk", sickNode{sickness: hungDisk}),
	sickWorkload("unreachable", "its peers cannot reach it", sickNode{sickness: unreachable}),
	sickWorkload("cut", "a cut link to one broker", sickNode{sickness: cutLink}),
	sickWorkload("network", "100 ms more for a round trip", sickNode{sickness: slowNetwork}),
	sickWorkload("crash", "syncs of about 1 s, and the active controller crashes",
		sickNode{sickness: slowDisk(300 * time.Millisecond), crashes: true}),
}

func sickWorkload(name, what string, s sickNode) diskWorkload {
	return diskWorkload{"disk-sick", "disk-sick-" + name, "one node of three: " + what, threeSick, s.run, nil}
}

// diskComparison runs each workload on each file system, disk and variant.
type diskComparison struct {
	*report
	workloads   []diskWorkload
	fileSystems []string // "" is the local disk, whose limits are volume.Unlimited
	limits      []volume.Limits
	variants    []variant
}

func compareOnDisks(ctx context.Context) error {
	c, err := newDiskComparison()
	if err != nil {
		return err
	}
	defer c.print() // after an error, the runs so far
	for _, fileSystem := range c.fileSystems {
		for _, l := range []layout{oneNode, threeNodes, threeZones, oneCold, threeCold, threeSick} {
			if err := c.run(ctx, fileSystem, l); err != nil {
				return err
			}
		}
	}
	return nil
}

func newDiskComparison() (*diskComparison, error) {
	switch {
	case *diskDepth < 1:
		return nil, errors.New("-in-flight must be at least 1")
	case *fileSystems != "" && *disks == "":
		return nil, errors.New("-fs needs -disk")
	case *resume:
		return nil, errors.New("the disk workloads do not support -resume")
	}
	c := &diskComparison{report: newReport(), variants: []variant{ottlaDefault}}
	for name := range strings.SplitSeq(cmp.Or(*only, "disk"), ",") {
		named := slices.DeleteFunc(slices.Clone(diskWorkloads),
			func(w diskWorkload) bool { return name != w.name && name != w.group })
		if len(named) == 0 {
			return nil, fmt.Errorf("%q is not a disk workload; -list shows them", name)
		}
		c.workloads = append(c.workloads, named...)
	}
	if *earlier != "" {
		c.variants = append(c.variants, ottlaDefault.before())
	}
	if !*alone {
		c.variants = append(c.variants, kafkaDefault)
	}
	if *withBare {
		c.variants = append(c.variants, bareLoop)
	}
	if *disks == "" {
		c.fileSystems, c.limits = []string{""}, []volume.Limits{volume.Unlimited}
		return c, nil
	}
	c.fileSystems = strings.Split(cmp.Or(*fileSystems, "ext4"), ",")
	for text := range strings.SplitSeq(*disks, ",") {
		l, err := volume.ParseLimits(text)
		if err != nil {
			return nil, fmt.Errorf("-disk: %w", err)
		}
		c.limits = append(c.limits, l)
	}
	return c, nil
}

// run measures the workloads of one layout. All limits share the same processes, so a JVM warms up once.
func (c *diskComparison) run(ctx context.Context, fileSystem string, l layout) (err error) {
	chosen := slices.DeleteFunc(slices.Clone(c.workloads), func(w diskWorkload) bool { return w.layout != l })
	if len(chosen) == 0 {
		return nil
	}
	beds := make([]*diskBed, len(c.variants))
	defer func() {
		for _, b := range beds {
			if b != nil {
				err = errors.Join(err, b.close())
			}
		}
	}()
	for _, limits := range c.limits {
		for i, v := range c.variants {
			previous := beds[i]
			if previous != nil && v.broker.isJVM() {
				continue // it stays warm for all limits
			}
			beds[i] = &diskBed{variant: v, fileSystem: fileSystem, limits: limits}
			if previous != nil {
				err = previous.close()
			}
			if err := errors.Join(err, beds[i].start(ctx, l)); err != nil {
				return fmt.Errorf("start %s: %w", v.name, err)
			}
		}
		order := slices.Clone(beds)
		for range *rounds {
			for _, w := range chosen {
				for _, b := range order {
					b.limits = limits
					if err := c.measure(ctx, w, b); err != nil {
						return fmt.Errorf("%s on %s: %w", w.name, b.variant.name, err)
					}
				}
			}
			slices.Reverse(order)
		}
	}
	return nil
}

func (c *diskComparison) measure(ctx context.Context, w diskWorkload, b *diskBed) error {
	run := w.run
	if b.variant.name == bareLoop.name {
		run = w.bare
	}
	if run == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, max(testbedTimeout, scaled(testbedTimeout)))
	defer cancel()
	began := time.Now()
	figures, err := run(ctx, b)
	if err == nil {
		err = b.clean(ctx)
	}
	if err != nil {
		return err
	}
	key := w.on(diskName(b.fileSystem, b.limits))
	c.add(key, b.variant, measured{Figures: figures})
	progress := fmt.Sprintf("%s, %s (%.1f s)", key.name, b.variant.name, time.Since(began).Seconds())
	for _, f := range figures {
		progress += fmt.Sprintf("; %s: %s", f.Name, threeDigits(f.Value))
	}
	fmt.Fprintln(os.Stderr, progress)
	if *out == "" {
		return nil
	}
	return c.writeJSON(*out)
}

// on returns the report's key for the runs on one disk.
func (w diskWorkload) on(disk string) workload { return workload{name: w.name + " on " + disk} }

func diskName(fileSystem string, l volume.Limits) string {
	if fileSystem == "" {
		return "local disk"
	}
	return fileSystem + " " + l.String()
}

// print writes a Markdown table with a row for each figure, and a column for each disk.
func (c *diskComparison) print() {
	if len(c.runs) == 0 {
		return
	}
	var columns, names []string
	for _, fileSystem := range c.fileSystems {
		for _, l := range c.limits {
			columns = append(columns, diskName(fileSystem, l))
		}
	}
	for _, v := range c.variants {
		names = append(names, v.name)
	}
	fmt.Printf("\nMedians of %s\n\n| load | figure | %s |\n|---|---|%s\n",
		strings.Join(names, " / "), strings.Join(columns, " | "), strings.Repeat("---|", len(columns)))
	for _, w := range c.workloads {
		runs := c.runs[w.on(columns[0]).name][ottlaDefault.name]
		if len(runs) == 0 {
			continue
		}
		label := w.what
		for _, f := range runs[0].Figures {
			row := []string{label, f.Name}
			for _, disk := range columns {
				row = append(row, c.cell(w.on(disk), f.Name))
			}
			fmt.Printf("| %s |\n", strings.Join(row, " | "))
			label = ""
		}
	}
}

func (c *diskComparison) cell(w workload, name string) string {
	medians := slices.Repeat([]string{"-"}, len(c.variants))
	for i, v := range c.variants {
		runs := c.runs[w.name][v.name]
		if len(runs) > 0 && slices.ContainsFunc(runs[0].Figures, func(f figure) bool { return f.Name == name }) {
			medians[i] = threeDigits(c.middle(w.name, v, figureNamed(name)))
		}
	}
	return strings.TrimSuffix(strings.Join(medians, " / "), " / -")
}

func threeDigits(x float64) string {
	if x >= 100 {
		return fmt.Sprintf("%.0f", x)
	}
	return fmt.Sprintf("%.3g", x)
}
