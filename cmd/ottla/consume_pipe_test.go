package main

import (
	"bufio"
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"
)

// head runs a command line into a pipe whose reader, like "head", reads whole buffers and exits after some lines.
func (b broker) head(t *testing.T, line string, lines int) (read string) {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	var stderr bytes.Buffer
	c := newRoot()
	c.SetArgs(append(strings.Fields(line), "-b", b.address))
	c.SetOut(w)
	c.SetErr(&stderr)
	ended := make(chan error)
	go func() {
		err := c.ExecuteContext(t.Context())
		w.Close()
		ended <- err
	}()
	var text strings.Builder
	for scanner := bufio.NewScanner(r); lines > 0 && scanner.Scan(); lines-- {
		text.WriteString(scanner.Text() + "\n")
	}
	r.Close()
	if err := <-ended; err != nil || stderr.Len() > 0 {
		t.Errorf("ottla %s: %v, %s", line, err, &stderr)
	}
	return text.String()
}

func numberLines(from, to int) string {
	var text strings.Builder
	for i := from; i < to; i++ {
		fmt.Fprintln(&text, i)
	}
	return text.String()
}

func TestOnlyWhatAPipesReaderHasTakenIsConsumed(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	b.says(t, "", "queue create jobs -p 1")
	b.says(t, numberLines(0, 2000), "produce jobs")
	for _, line := range []string{"consume jobs --share", "consume jobs --group readers"} {
		from := 0
		for _, lines := range []int{1, 1, 1, 1, 1, 1, 1, 3, 100} { // more runs than a job has deliveries
			if got := b.head(t, line, lines); got != numberLines(from, from+lines) {
				t.Fatalf("%s after %d records: read %q", line, from, got)
			}
			from += lines
		}
		if got := b.head(t, line+" -e", 5000); got != numberLines(from, 2000) {
			t.Errorf("%s: the rest has %d records", line, strings.Count(got, "\n"))
		}
		if got := b.head(t, line+" -e", 5000); got != "" {
			t.Errorf("%s repeats %q", line, got)
		}
	}
	large := strings.Repeat("x", 3*pipeChunk)
	b.says(t, large+"\n", "produce jobs")
	if got := b.head(t, "consume jobs --share -c 1 -o json", 1); !strings.Contains(got, large) ||
		!strings.Contains(got, `"delivery_count":1`) {
		t.Errorf("read %.300q", got)
	}
}
