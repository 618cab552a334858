//go:build clients

package clients

import (
	"flag"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// rawRange is what one API key is asked at.
type rawRange struct{ min, max int16 }

// rawKeys are the API keys that this suite compares with Apache Kafka; ottla serves more. A range runs from the
// lowest version that Kafka 4 serves to the highest that ottla does.
var rawKeys = map[int16]rawRange{
	0: {3, 13}, 1: {4, 18}, 2: {1, 11}, 3: {0, 13}, 8: {2, 10}, 9: {1, 10}, 10: {0, 6}, 11: {0, 9}, 12: {0, 4}, 13: {0, 5}, 14: {0, 5}, 15: {0, 6}, 16: {0, 5}, 18: {0, 5}, 19: {2, 7}, 20: {1, 6}, 21: {0, 2}, 22: {0, 5}, 23: {2, 4}, 24: {0, 5}, 25: {0, 4}, 26: {0, 5}, 27: {1, 2}, 28: {0, 6}, 29: {1, 3}, 30: {1, 3}, 31: {1, 3}, 32: {1, 4}, 33: {0, 2}, 35: {1, 5}, 37: {0, 3}, 42: {0, 3}, 43: {0, 2}, 44: {0, 1}, 47: {0, 0}, 48: {0, 1}, 49: {0, 1}, 50: {0, 0}, 55: {0, 2}, 57: {0, 2}, 60: {0, 2}, 61: {0, 0}, 64: {0, 0}, 65: {0, 0}, 66: {0, 2}, 74: {0, 1}, 75: {0, 0}, 80: {0, 1}, 81: {0, 0}, 94: {0, 0},
}

// kafkaLacks are the highest versions that this Apache Kafka serves where ours are higher: what lies between is asked of nobody here.
var kafkaLacks = map[int16]int16{18: 4, 28: 5, 42: 2}

// rawCases is every case, in order.
func rawCases() []rawCase {
	return slices.Concat(unfoundCases(), protocolCases(), versionsCases(), topicsCases(), partitionsCases(), produceCases(), batchCases(), producerCases(), fetchCases(), sessionCases(),
		offsetsCases(), recordsCases(), metadataCases(), describeCases(), configsCases(), electionCases(), operatorCases(), quotaCases(), clusterCases(), everything(), groupCases(), transactionalCases(), txnOffsetCases())
}

// each makes a case for every version of key that both brokers serve and that is at least from. A case for all of
// them is also made for the versions that only Apache Kafka 3.9 has (raw_old_test.go).
func each(key int16, from int16, name string, talk func(x *exchange, version int16)) []rawCase {
	r := rawKeys[key]
	last := r.max
	if v, lacks := kafkaLacks[key]; lacks {
		last = v
	}
	var cases []rawCase
	for v := max(from, r.min); v <= last; v++ {
		cases = append(cases, rawCase{fmt.Sprintf("%s v%d", name, v), func(x *exchange) { talk(x, v) }})
	}
	if from <= r.min {
		cases = append(cases, eachOld(key, name, talk)...)
	}
	return cases
}

// The same requests get the same answers from Apache Kafka and from ottla, field by field, but for what raw_differences.txt allows.
func TestRawRequestsGetTheSameAnswers(t *testing.T) {
	peer := startKafka(t, kafkaLibs(t))
	checkKafkaRanges(t, peer)
	// Kafka has no store to tier to, so both run with tiered storage disabled.
	ours := startOttla(t, "--set", "group.initial.rebalance.delay.ms=0",
		"--set", "remote.log.storage.system.enable=false")
	ours.storeKafkasMinISR(t)
	answerTheSame(t, rawCases(), nodes{peer}, nodes{ours}, "raw_differences.txt")
}

// answerTheSame leads both through the cases, side by side. differences is the file of what may differ, if anything may.
func answerTheSame(t *testing.T, cases []rawCase, peer, own nodes, differences string) {
	t.Helper()
	compareAnswers(t, slices.DeleteFunc(cases, rawCase.isOld), peer, own, differences)
}

func compareAnswers(t *testing.T, cases []rawCase, peer, own nodes, differences string) {
	t.Helper()
	var kafka, ottla map[string][]rawTurn
	var both sync.WaitGroup
	both.Go(func() { kafka = minutes(t, cases, peer) })
	both.Go(func() { ottla = minutes(t, cases, own) })
	both.Wait()
	var allowed map[string]string
	if differences != "" {
		allowed = readDifferences(t, "testdata/"+differences)
	}
	differ, used := 0, map[string]bool{}
	for _, c := range cases {
		difference := difference(kafka[c.name], ottla[c.name])
		entry := versionless.ReplaceAllString(c.name, "")
		if _, listed := allowed[c.name]; listed {
			entry = c.name
		}
		reason, expected := allowed[entry]
		turns := differingTurns(kafka[c.name], ottla[c.name])
		if strings.HasPrefix(reason, "turns ") {
			expected = strings.HasPrefix(reason, turns+", ")
		}
		switch {
		case brokenOff(kafka[c.name]):
			t.Errorf("%q could not be held with Apache Kafka: %s", c.name, kafka[c.name][len(kafka[c.name])-1].answered)
		case difference != "" && expected:
			differ++
			used[entry] = true
			t.Logf("%q differs, as allowed: %s", c.name, reason)
		case difference != "":
			differ++
			t.Errorf("%q differs in %s.\n%s", c.name, turns, difference)
		}
	}
	for name, reason := range allowed {
		if !used[name] && !strings.HasPrefix(reason, "at times, ") {
			t.Errorf("%q is the same on both (or no case): take it out of %s", name, differences)
		}
	}
	t.Logf("%d of %d cases differ", differ, len(kafka))
}

// minutes leads a cluster through every case.
func minutes(t *testing.T, cases []rawCase, n nodes) map[string][]rawTurn {
	t.Helper()
	known := newRawNames(n...)
	said := map[string][]rawTurn{}
	for _, c := range cases {
		if _, taken := said[c.name]; taken {
			panic("two raw cases are called " + c.name)
		}
		began := time.Now()
		said[c.name] = hold(known, c)
		if d := time.Since(began); d > 700*time.Millisecond {
			t.Logf("slow case on %s: %q took %v", n[0].name, c.name, d)
		}
	}
	if *rawMinutes != "" {
		writeMinutes(t, filepath.Join(*rawMinutes, path.Base(t.Name())+"-"+n[0].name+".txt"), cases, said)
	}
	return said
}

var rawMinutes = flag.String("minutes", "", "a folder for all that was asked and answered")

func writeMinutes(t *testing.T, name string, cases []rawCase, said map[string][]rawTurn) {
	t.Helper()
	var b strings.Builder
	for _, c := range cases {
		fmt.Fprintf(&b, "=== %s\n", c.name)
		for _, turn := range said[c.name] {
			fmt.Fprintf(&b, "> %s\n%s\n", strings.ReplaceAll(turn.asked, "\n", "\n> "), indentRaw(turn.answered))
		}
	}
	if err := os.WriteFile(name, []byte(b.String()), 0o644); err != nil {
		t.Error(err)
	}
}

// brokenOff tells that a case ended before it had asked all: nothing can be learned from it.
func brokenOff(turns []rawTurn) bool {
	return len(turns) > 0 && turns[len(turns)-1].asked == "(setup)"
}

// shownTurns is how many turns of one case are shown: those after may be consequences.
const shownTurns = 3

// difference shows the turns in which the minutes part, "" if none does.
func difference(kafka, ottla []rawTurn) string {
	var shown []string
	for i := range max(len(kafka), len(ottla)) {
		var k, o rawTurn
		if i < len(kafka) {
			k = kafka[i]
		}
		if i < len(ottla) {
			o = ottla[i]
		}
		if k.answered != o.answered {
			shown = append(shown, fmt.Sprintf("Asked (turn %d of %d):\n%s\nApache Kafka answers:\n%s\nottla answers:\n%s", i+1, len(kafka), indentRaw(k.asked), indentRaw(k.answered), indentRaw(o.answered)))
		}
	}
	if more := len(shown) - shownTurns; more > 0 {
		shown = append(shown[:shownTurns], fmt.Sprintf("and %d turns more", more))
	}
	return strings.Join(shown, "\n")
}

// differingTurns numbers the turns that difference shows or counts, as in "turns 2 5". An allowed difference whose
// reason begins like that holds for exactly those turns.
func differingTurns(kafka, ottla []rawTurn) string {
	turns := "turns"
	for i := range max(len(kafka), len(ottla)) {
		if i >= min(len(kafka), len(ottla)) || kafka[i].answered != ottla[i].answered {
			turns += fmt.Sprint(" ", i+1)
		}
	}
	return turns
}

func indentRaw(s string) string { return "    " + strings.ReplaceAll(s, "\n", "\n    ") }

// versionless takes off a case's name what an allowed difference does not depend on: the version, and the node that is asked.
var versionless = regexp.MustCompile(`^node \d+: | v\d+$`)

// readDifferences reads lines "case: reason"; a case's name may hold ": ", a reason may not.
func readDifferences(t *testing.T, name string) map[string]string {
	t.Helper()
	raw, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	m := map[string]string{}
	for line := range strings.Lines(string(raw)) {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		at := strings.LastIndex(line, ": ")
		if at < 0 {
			t.Fatalf("%s: %q has no reason", name, line)
		}
		m[line[:at]] = line[at+2:]
	}
	return m
}

// The versions that are compared are all that Apache Kafka has, and the ones that it lacks are known.
func checkKafkaRanges(t *testing.T, b *broker) {
	x := &exchange{broker: b, known: newRawNames(b)}
	defer x.hangUp()
	for _, k := range must[*kmsg.ApiVersionsResponse](x, 3, kmsg.NewPtrApiVersionsRequest()).ApiKeys {
		want, asked := rawKeys[k.ApiKey]
		if !asked {
			continue
		}
		if v, lacks := kafkaLacks[k.ApiKey]; lacks {
			want.max = v
		}
		if k.MaxVersion != want.max {
			t.Errorf("%s: Apache Kafka serves up to v%d, and the suite asks up to v%d", kmsg.NameForKey(k.ApiKey), k.MaxVersion, want.max)
		}
	}
}
