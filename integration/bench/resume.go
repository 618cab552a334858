package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
)

var resume = flag.Bool("resume", false, "keep the finished workloads in the -json file of an interrupted run, "+
	"which must have had the same binaries and flags")

func (r *report) readJSON(path string) error {
	b, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(b, &r.runs); err != nil {
		return err
	}
	for name, variants := range r.runs {
		for _, runs := range variants {
			if len(runs) != *rounds {
				return fmt.Errorf("%s has %d rounds of %s, but -rounds is %d", path, len(runs), name, *rounds)
			}
		}
	}
	return nil
}

// reuse tells whether the report has every round of every variant of w. Otherwise it drops those that it has,
// because figures are comparable only if the brokers took turns.
func (r *report) reuse(w workload) bool {
	unsteady := false
	for _, v := range w.measured() {
		runs := r.runs[w.name][v.name]
		if len(runs) != *rounds {
			delete(r.runs, w.name)
			return false
		}
		unsteady = unsteady || runs[0].Unsteady
	}
	if unsteady {
		r.unsteady = append(r.unsteady, w.name)
	}
	return r.runs[w.name] != nil
}
