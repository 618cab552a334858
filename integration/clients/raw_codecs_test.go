//go:build clients

package clients

import (
	"encoding/base64"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// verdictsFile records Kafka's verdict on every payload, for the unit tests of log/batch.
const verdictsFile = "../../log/batch/testdata/kafka-verdicts.txt"

var rewriteVerdicts = flag.Bool("rewrite", false, "write "+verdictsFile+" from Apache Kafka's answers")

// codecPayloads holds the payloads by codec id.
func codecPayloads() map[int16]map[string][]byte {
	return map[int16]map[string][]byte{1: gzipPayloads(), 2: snappyPayloads(), 3: lz4Payloads(), 4: zstdPayloads()}
}

// Both brokers accept the same compressed data, except as codec_differences.txt allows. Where
// Kafka's decoder throws, it answers UNKNOWN_SERVER_ERROR and ottla INVALID_RECORD.
func TestCompressedDataGetsTheSameVerdict(t *testing.T) {
	peer, own := startKafka(t, kafkaLibs(t)), startOttla(t)
	theirs, ours := verdicts(t, peer), verdicts(t, own)
	allowed := readDifferences(t, "testdata/codec_differences.txt")
	var file strings.Builder
	file.WriteString("# Apache Kafka's answers to batches of one record: codec|name|error code|payload.\n" +
		"# Written by TestCompressedDataGetsTheSameVerdict in integration/clients with -rewrite.\n")
	payloads := codecPayloads()
	for codec := int16(1); codec <= 4; codec++ {
		for _, name := range sortedKeys(payloads[codec]) {
			want := theirs[name]
			if want == kerr.UnknownServerError.Code {
				want = kerr.InvalidRecord.Code
			}
			if _, expected := allowed[name]; expected == (ours[name] == want) {
				t.Errorf("%q: Apache Kafka answers %d and ottla %d; listed as a difference: %v",
					name, theirs[name], ours[name], expected)
			} else if !expected {
				encoded := base64.StdEncoding.EncodeToString(payloads[codec][name])
				fmt.Fprintf(&file, "%d|%s|%d|%s\n", codec, name, theirs[name], encoded)
			}
		}
	}
	if *rewriteVerdicts {
		if err := os.WriteFile(verdictsFile, []byte(file.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if recorded, err := os.ReadFile(verdictsFile); err != nil || string(recorded) != file.String() {
		t.Errorf("%s is out of date (read error: %v): run this test with -rewrite", verdictsFile, err)
	}
}

// verdicts produces every payload and returns the error codes by name.
func verdicts(t *testing.T, b *broker) map[string]int16 {
	t.Helper()
	codes := map[string]int16{}
	turns := hold(newRawNames(b), rawCase{"codecs", func(x *exchange) {
		id := x.topic("codecs", 1)
		for codec, payloads := range codecPayloads() {
			for name, payload := range payloads {
				records := batchOf("").with(func(b *batch) { b.attributes, b.raw = codec, payload }).bytes()
				resp := must[*kmsg.ProduceResponse](x, 9, produceOf("codecs", id, 0, records))
				codes[name] = resp.Topics[0].Partitions[0].ErrorCode
			}
		}
	}})
	if brokenOff(turns) {
		t.Fatalf("%s: %s", b.name, turns[len(turns)-1].answered)
	}
	return codes
}
