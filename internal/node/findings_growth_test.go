package node

import (
	"strings"
	"testing"
	"time"

	"ottla/internal/meta/finding"
	"ottla/internal/meta/report"
	"ottla/log"
	"ottla/protocol"
)

// growingDisk has 10 GiB, and the topics "fast" and "slow".
type growingDisk struct {
	growth              diskGrowth
	now                 time.Time
	fast, slow, foreign int64 // MiB
}

func (d *growingDisk) usage() []log.DiskUsage {
	return []log.DiskUsage{{Path: "/d", Total: 10 << 30, Free: 10<<30 - (d.fast+d.slow+d.foreign)<<20}}
}

func (d *growingDisk) logs() []log.DirectoryInfo {
	return []log.DirectoryInfo{{Logs: []log.LogInfo{
		{Partition: protocol.TopicPartition{Topic: "fast"}, Size: d.fast << 20},
		{Partition: protocol.TopicPartition{Topic: "slow"}, Size: d.slow << 20},
	}}}
}

// pass returns the findings after the last step.
func (d *growingDisk) pass(steps int, change func(), mayName bool) []finding.Raised {
	for range steps {
		change()
		d.now = d.now.Add(report.Step)
		d.growth.sample(d.now, d.usage(), d.logs)
	}
	return d.growth.findings(1, d.now, d.usage(), d.logs(), func(string) bool { return mayName })
}

func TestAFillingDiskNamesTheTopicAndEndsWithTheGrowth(t *testing.T) {
	var d growingDisk
	if got := d.pass(20, func() { d.slow += 5 }, true); got != nil {
		t.Fatalf("with space for hours: %+v", got)
	}
	runAway := func() { d.slow, d.fast = d.slow+5, d.fast+500 }
	got := d.pass(2, runAway, true)
	if len(got) != 1 || got[0].Name != "fast" || !strings.Contains(got[0].Fact, "in about 3m1s. Topic fast grows by 50 MiB/s") {
		t.Fatalf("with a runaway producer: %+v", got)
	}
	if got := d.pass(1, runAway, false); len(got) != 1 || got[0].Name != "" || strings.Contains(got[0].Fact, "fast") {
		t.Errorf("for a user who may not describe the topic: %+v", got)
	}
	if got := d.pass(1, func() { d.slow += 5 }, true); got != nil {
		t.Errorf("after the producer has stopped: %+v", got)
	}
}

func TestNeitherRetentionNorAnotherProgramCountsAsFilling(t *testing.T) {
	var d growingDisk
	sawtooth := func() { d.fast = (d.fast + 100) % 3000 }
	d.pass(40, sawtooth, true)
	for step := range 300 {
		if got := d.pass(1, sawtooth, true); got != nil {
			t.Fatalf("at step %d of a steady state: %+v", step, got)
		}
	}
	if got := d.pass(10, func() { d.foreign += 600 }, true); got != nil {
		t.Errorf("while another program writes: %+v", got)
	}
}
