//go:build soak

package soak

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"ottla/integration/process"
)

// judgedFrom is the shortest run whose growth is judged. The nodes keep some things for up to half an
// hour whatever the settings say, so a shorter run's second quarter is still filling.
const judgedFrom = 2 * time.Hour

// slack is what a figure may grow by beyond the tolerance, by the end of its name.
var slack = map[string]float64{
	"live heap, MB": 1, "resident, MB": 10, "goroutines": 5, "descriptors": 5, "series": 10,
	"disk, MB": 8, "files": 10, "size, MB": 1, "objects": 10,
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
			node := fmt.Sprint("node ", n.NodeID)
			errs = errors.Join(errs, f.sampleProcess(ctx, node, n), f.sampleDirectory(node, n.Data, "disk, MB", "files"))
		}
		return errs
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
func (f *figures) keep(owner, name string, content []byte) error {
	quarter := min(4, 4*time.Since(f.began) / *length + 1)
	file := fmt.Sprintf("%s-quarter-%d-%s", strings.ReplaceAll(owner, " ", "-"), quarter, name)
	return os.WriteFile(outPath(file), content, 0o644)
}

func (f *figures) sampleProcess(ctx context.Context, owner string, n *process.Node) error {
	var body []byte
	// A heap profile forces a collection, and two empty the pools. So the metrics have the live heap.
	for _, page := range [][2]string{
		{"goroutines.txt", "/debug/pprof/goroutine?debug=1"},
		{"heap.pprof", "/debug/pprof/heap?gc=1"},
		{"heap.pprof", "/debug/pprof/heap?gc=1"},
		{"metrics.txt", "/metrics"},
	} {
		var err error
		if body, err = call(ctx, "GET", "http://"+n.HTTP+page[1], "", ""); err != nil {
			return err
		}
		if err := f.keep(owner, page[0], body); err != nil {
			return err
		}
	}
	series := map[string]string{}
	for line := range strings.Lines(string(body)) {
		if space := strings.LastIndexByte(line, ' '); space > 0 && line[0] != '#' {
			series[line[:space]] = strings.TrimSpace(line[space:])
		}
	}
	errs := f.add(owner, "series", float64(len(series)))
	for figure, metric := range map[string]string{
		"live heap, MB": "go_memstats_heap_alloc_bytes", "resident, MB": "process_resident_memory_bytes",
		"goroutines": "go_goroutines", "descriptors": "process_open_fds",
	} {
		value, err := strconv.ParseFloat(series[metric], 64)
		if err != nil {
			return fmt.Errorf("%s: %w", metric, err)
		}
		if strings.HasSuffix(figure, "MB") {
			value /= 1e6
		}
		errs = errors.Join(errs, f.add(owner, figure, value))
	}
	return errs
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
	return errors.Join(f.add(owner, sizeFigure, size/1e6), f.add(owner, countFigure, count),
		f.keep(owner, "files.txt", listing))
}

// judge fails the test for each figure that has grown, and returns a table of all.
func (f *figures) judge() string {
	table := "| median | second quarter | last quarter | verdict |\n|---|---|---|---|\n"
	for _, name := range slices.Sorted(maps.Keys(f.samples)) {
		second, okSecond := quarterMedian(f.samples[name], *length, 2)
		last, okLast := quarterMedian(f.samples[name], *length, 4)
		owner, figure, _ := strings.Cut(name, ": ")
		survivesRestarts := owner == "store" || figure == "disk, MB" || figure == "files"
		verdict := "level"
		switch {
		case !okSecond || !okLast:
			verdict = "no samples"
			f.fail("%s has no samples in a quarter", name)
		case owner != "node 1" && !survivesRestarts:
			verdict = "not judged: the node restarts"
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
