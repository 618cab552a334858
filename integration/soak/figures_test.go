//go:build soak

package soak

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"ottla/integration/process"
)

// judgedFrom is the shortest run whose growth is judged. The nodes keep some things for an hour
// whatever the settings say, so a shorter run's second quarter is still filling.
const judgedFrom = 2 * time.Hour

// spared is the node that is never restarted. The figures of the others' processes would show no leak.
const spared = "node 1"

// slack is what a figure may grow by beyond the tolerance, by the end of its name.
var slack = map[string]float64{
	"live heap, MB": 1, "resident, MB": 10, "goroutines": 5, "descriptors": 5, "series": 10,
	"disk, MB": 1, "files": 10, "size, MB": 1, "objects": 10,
}

// figures has the samples of a run by the name of their figure, such as "node 1: goroutines".
type figures struct {
	*soak
	began   time.Time
	samples map[string][]sample
	csv     *os.File
}

func (s *soak) startSampling() *figures {
	f := &figures{soak: s, began: time.Now(), samples: map[string][]sample{}, csv: create(s.T, "samples.csv")}
	pause := min(30*time.Second, *length/40)
	for i, n := range s.Nodes {
		s.repeat(fmt.Sprint("trim-", n.NodeID), time.Minute, func(context.Context, string) error {
			return s.volumes[i].Trim()
		})
	}
	s.repeat("sample", pause, func(ctx context.Context, _ string) error {
		errs := f.sampleDirectory("store", s.store, "size, MB", "objects")
		for _, n := range s.Nodes {
			errs = errors.Join(errs, f.sampleDirectory(fmt.Sprint("node ", n.NodeID), n.Data, "disk, MB", "files"))
		}
		return errors.Join(errs, f.sampleMetrics(ctx), f.sampleHeap(ctx))
	})
	return f
}

func (f *figures) add(owner, figure string, value float64) error {
	name, at := owner+": "+figure, time.Since(f.began)
	f.samples[name] = append(f.samples[name], sample{at, value})
	_, err := fmt.Fprintf(f.csv, "%.0f,%q,%.2f\n", at.Seconds(), name, value)
	return err
}

// keep saves the latest version of a listing or profile in each quarter, to show what has grown.
func (f *figures) keep(owner, name string, content []byte) (path string, _ error) {
	quarter := min(4, 4*time.Since(f.began) / *length + 1)
	path = outPath(fmt.Sprintf("%s-quarter-%d-%s", strings.ReplaceAll(owner, " ", "-"), quarter, name))
	return path, os.WriteFile(path, content, 0o644)
}

// fetch gets a page of the spared node, and keeps it.
func (f *figures) fetch(ctx context.Context, page, name string) (body []byte, path string, err error) {
	if body, err = call(ctx, "GET", "http://"+f.Nodes[0].HTTP+page, "", ""); err == nil {
		path, err = f.keep(spared, name, body)
	}
	return body, path, err
}

var profileTotal = regexp.MustCompile(`of (\d+)B total`)

// sampleHeap takes the live heap from a profile, because the node's metrics include garbage.
func (f *figures) sampleHeap(ctx context.Context) error {
	_, path, err := f.fetch(ctx, "/debug/pprof/heap?gc=1", "heap.pprof")
	if err != nil {
		return err
	}
	r := process.Run(exec.CommandContext(ctx, "go", "tool", "pprof", "-top", "-nodecount=1", "-unit=B", path))
	total := profileTotal.FindStringSubmatch(r.Stdout)
	if total == nil {
		return fmt.Errorf("go tool pprof has printed no total: %v", r)
	}
	bytes, err := strconv.ParseFloat(total[1], 64)
	return errors.Join(err, f.add(spared, "live heap, MB", bytes/1e6))
}

func (f *figures) sampleMetrics(ctx context.Context) error {
	_, _, goroutinesErr := f.fetch(ctx, "/debug/pprof/goroutine?debug=1", "goroutines.txt")
	body, _, err := f.fetch(ctx, "/metrics", "metrics.txt")
	if err := errors.Join(goroutinesErr, err); err != nil {
		return err
	}
	series := map[string]float64{}
	for line := range strings.Lines(string(body)) {
		if space := strings.LastIndexByte(line, ' '); space > 0 && line[0] != '#' {
			if series[line[:space]], err = strconv.ParseFloat(strings.TrimSpace(line[space:]), 64); err != nil {
				return err
			}
		}
	}
	// The profiler's table of stacks grows with each new one, and is not the node's doing.
	resident := series["process_resident_memory_bytes"] - series["go_memstats_buck_hash_sys_bytes"]
	goroutines, descriptors := series["go_goroutines"], series["process_open_fds"]
	if min(resident, goroutines, descriptors) <= 0 {
		return errors.New("the metrics of the process are missing")
	}
	return errors.Join(f.add(spared, "series", float64(len(series))), f.add(spared, "resident, MB", resident/1e6),
		f.add(spared, "goroutines", goroutines), f.add(spared, "descriptors", descriptors))
}

// sampleDirectory counts directories as files, because empty ones can pile up too.
func (f *figures) sampleDirectory(owner, dir, sizeFigure, countFigure string) error {
	var listing []byte
	var size, count float64
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = entry.Info()
		}
		if errors.Is(err, fs.ErrNotExist) { // a node has deleted it meanwhile
			return nil
		}
		if err != nil {
			return err
		}
		size, count = size+float64(info.Size()), count+1
		listing = fmt.Appendf(listing, "%d %s\n", info.Size(), strings.TrimPrefix(path, dir))
		return nil
	})
	if err != nil {
		return err
	}
	_, err = f.keep(owner, "files.txt", listing)
	return errors.Join(err, f.add(owner, sizeFigure, size/1e6), f.add(owner, countFigure, count))
}

// judge fails the test for each figure that has grown, and returns a table of all.
func (f *figures) judge() string {
	table := "| median | second quarter | last quarter | verdict |\n|---|---|---|---|\n"
	for _, name := range slices.Sorted(maps.Keys(f.samples)) {
		second, okSecond := quarterMedian(f.samples[name], *length, 2)
		last, okLast := quarterMedian(f.samples[name], *length, 4)
		_, figure, _ := strings.Cut(name, ": ")
		verdict := "level"
		switch {
		case !okSecond || !okLast:
			verdict = "no samples"
			f.fail("%s has no samples in a quarter", name)
		case hasGrown(second, last, slack[figure]) && *length < judgedFrom:
			verdict = "grows; not judged in so short a run"
		case hasGrown(second, last, slack[figure]):
			verdict = "GROWS"
			f.fail("%s has grown from %.1f to %.1f", name, second, last)
		}
		table += fmt.Sprintf("| %s | %.1f | %.1f | %s |\n", name, second, last, verdict)
	}
	return table
}
