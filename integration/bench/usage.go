package main

import (
	"fmt"
	"os"
	"runtime"
	"strconv"
	"strings"
	"time"
)

// ticksPerSecond is USER_HZ, 100 on every Linux that Go runs on.
const ticksPerSecond = 100

// usage is what a process has used.
type usage struct {
	cpuS  float64 // user and system time so far
	rssMB float64 // resident now
}

// span is what a broker used while something ran.
type span struct {
	usage   // rssMB is that at its end
	seconds float64
}

// cores is how many cores were busy on average.
func (s span) cores() float64 { return s.cpuS / s.seconds }

// spent runs f and returns what b used meanwhile.
func spent(b broker, f func() error) (span, error) {
	return spentBy(func() (usage, error) { return usageOf(b) }, f)
}

// spentBy runs f between two calls of read.
func spentBy(read func() (usage, error), f func() error) (span, error) {
	before, err := read()
	if err != nil {
		return span{}, err
	}
	began := time.Now()
	if err := f(); err != nil {
		return span{}, err
	}
	seconds := time.Since(began).Seconds()
	after, err := read()
	after.cpuS -= before.cpuS
	return span{after, seconds}, err
}

// idleShare runs f and returns the share of the machine's CPU time that nothing used meanwhile.
func idleShare(f func() error) (float64, error) {
	s, err := spentBy(func() (u usage, err error) {
		uptime, err := os.ReadFile("/proc/uptime")
		if err == nil {
			_, err = fmt.Sscan(string(uptime), new(float64), &u.cpuS) // the idle seconds of all cores
		}
		return u, err
	}, f)
	return s.cpuS / s.seconds / float64(runtime.NumCPU()), err
}

// readStat returns the name and the CPU time of a process or a thread.
func readStat(path string) (name string, cpuS float64, err error) {
	stat, err := os.ReadFile(path)
	if err != nil {
		return "", 0, err
	}
	// The name, in parentheses, may hold anything. utime and stime are the 12th and 13th field after it.
	_, rest, _ := strings.Cut(string(stat), "(")
	end := strings.LastIndexByte(rest, ')')
	for _, field := range strings.Fields(rest[end+1:])[11:13] {
		ticks, err := strconv.ParseFloat(field, 64)
		if err != nil {
			return "", 0, err
		}
		cpuS += ticks / ticksPerSecond
	}
	return rest[:end], cpuS, nil
}

func usageOf(b broker) (usage, error) { return usageOfProcess(b.ID()) }

func usageOfProcess(pid int) (usage, error) {
	dir := fmt.Sprintf("/proc/%d/", pid)
	_, cpuS, err := readStat(dir + "stat")
	if err != nil {
		return usage{}, err
	}
	u := usage{cpuS: cpuS}
	status, err := os.ReadFile(dir + "status")
	if err != nil {
		return usage{}, err
	}
	for line := range strings.Lines(string(status)) {
		if rest, ok := strings.CutPrefix(line, "VmRSS:"); ok {
			kb, err := strconv.ParseFloat(strings.Fields(rest)[0], 64)
			if err != nil {
				return usage{}, err
			}
			u.rssMB = kb / 1024
		}
	}
	return u, nil
}
