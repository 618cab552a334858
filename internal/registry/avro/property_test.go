package avro

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"testing"

	independent "github.com/twmb/avro"

	"ottla/internal/registry/typed"
)

const seeds = 2000

// readIndependently has another implementation of Avro read random records of writer as reader.
func readIndependently(g *generator, reader, writer *model) error {
	resolved, err := independent.Resolve(independent.MustParse(writer.text()), independent.MustParse(reader.text()))
	if err != nil {
		return err
	}
	for range 10 {
		var record any
		payload := g.appendValue(nil, writer)
		if rest, err := resolved.Decode(payload, &record); err != nil || len(rest) > 0 {
			return fmt.Errorf("payload %x leaves %d bytes: %v", payload, len(rest), err)
		}
	}
	return nil
}

func TestACompatibleReaderDecodesTheWritersRecords(t *testing.T) {
	compatible, kinds := 0, map[string]int{}
	for seed := range uint64(seeds) {
		g, reader, writer := randomPair(seed)
		differences, err := mustParse(t, reader.text()).CanRead(mustParse(t, writer.text()))
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if len(differences) > 0 {
			kinds[differences[0].Kind]++
			continue
		}
		compatible++
		if err := readIndependently(g, reader, writer); err != nil {
			t.Fatalf("seed %d: %v\nreader %s\nwriter %s", seed, err, reader.text(), writer.text())
		}
	}
	t.Logf("%d of %d pairs are compatible; the others: %v", compatible, seeds, kinds)
	if compatible < seeds/4 || compatible > seeds*3/4 || len(kinds) != 6 {
		t.Error("want each verdict for at least a quarter of the pairs, and all six kinds of difference")
	}
}

func TestRandomRecordsSurviveJSON(t *testing.T) {
	for seed := range uint64(seeds) {
		g := newGenerator(seed)
		m := g.record(4)
		s := mustParse(t, m.text())
		for range 10 {
			payload := g.appendValue(nil, m)
			document, err := s.Decode(payload, nil)
			if err != nil || !json.Valid(document) {
				t.Fatalf("seed %d: %x decodes to %s: %v", seed, payload, document, err)
			}
			if again, err := s.Encode(document, nil); err != nil || !bytes.Equal(again, payload) {
				t.Fatalf("seed %d: %s encodes to %x, want %x: %v\n%s", seed, document, again, payload, err, s.Text())
			}
		}
	}
}

func TestDoublesOfEverySizeParseExactly(t *testing.T) {
	g := newGenerator(1)
	for range seeds {
		want := math.Float64frombits(g.Uint64() >> g.IntN(20))
		if got, err := parseFloat(fmt.Sprint(want), 64); err != nil || got != want && !math.IsNaN(want) {
			t.Fatalf("got %v, want %v: %v", got, want, err)
		}
	}
}

func TestTheTypedReaderTakesExactlyTheValidPayloads(t *testing.T) {
	for seed := range uint64(seeds) {
		g := newGenerator(seed)
		m := g.record(4)
		s := mustParse(t, m.text())
		reader, err := s.Typed(nil)
		if err != nil {
			t.Fatal(err)
		}
		for range 20 {
			payload := append(g.appendValue(nil, m), 0, 0)
			payload[g.IntN(len(payload))] = byte(g.IntN(256))
			payload = payload[:max(0, len(payload)-1-g.IntN(3))]
			_, err := reader.Read(payload, &typed.Arena{Lenient: true})
			if invalid := s.Validate(payload, nil); fmt.Sprint(err) != fmt.Sprint(invalid) {
				t.Fatalf("seed %d: reading %x gives %v, and validating it %v", seed, payload, err, invalid)
			}
		}
	}
}
