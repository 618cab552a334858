package main

import (
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"io"
	"os"

	"ottla/integration/lake"
)

//go:embed spark.py
var sparkScript string

// spark runs one streaming query after the other in the same JVM.
type spark struct {
	jobs    io.Writer
	answers io.ReadCloser
	jvm     int // its process id
}

type sparkJob struct {
	Broker, Topic, Mode, Schema string
	Rows                        int64 // that the table must have afterwards
}

func startSpark(ctx context.Context, box *sandbox) (*spark, error) {
	running, kill := context.WithCancel(context.WithoutCancel(ctx))
	box.onStop(kill)
	cmd, err := lake.Spark(running, box.dir, "-c", sparkScript)
	if err != nil {
		return nil, err
	}
	s := &spark{}
	if s.jobs, err = cmd.StdinPipe(); err == nil {
		s.answers, err = cmd.StdoutPipe()
	}
	if err == nil {
		cmd.Stderr = struct{ io.Writer }{os.Stderr} // through a pipe, so that Wait also waits for the JVM
		err = cmd.Start()
	}
	if err != nil {
		return nil, fmt.Errorf("start Spark: %w", err)
	}
	box.onStop(func() {
		kill()
		_ = cmd.Wait() // it reports the kill; the JVM ends with its Python
	})
	return s, s.receive(ctx, &s.jvm)
}

func (s *spark) receive(ctx context.Context, number any) error {
	defer context.AfterFunc(ctx, func() { s.answers.Close() })()
	if _, err := fmt.Fscanln(s.answers, number); err != nil {
		return fmt.Errorf("read Spark's answer: %w", err)
	}
	return nil
}

// write returns what the JVM has used to write a new table, and the size of the data files.
func (s *spark) write(ctx context.Context, job sparkJob) (used span, bytes int64, err error) {
	used, err = spentBy(func() (usage, error) { return usageOfProcess(s.jvm) }, func() error {
		if err := json.NewEncoder(s.jobs).Encode(job); err != nil {
			return err
		}
		return s.receive(ctx, &bytes)
	})
	return used, bytes, err
}
