package batch

import (
	"bytes"
	"encoding/base64"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/snappy"
	"github.com/pierrec/lz4/v4"
	"github.com/twmb/franz-go/pkg/kerr"
)

const logLimit = 256 << 20 // the log's MaxDecompressed

// judged is a batch of one record, and whether Apache Kafka accepts it.
type judged struct {
	batch    []byte
	accepted bool
}

// kafkaVerdicts reads the answers that integration/clients has recorded, by name.
func kafkaVerdicts(t testing.TB) map[string]judged {
	t.Helper()
	text, err := os.ReadFile("testdata/kafka-verdicts.txt")
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]judged{}
	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		fields := strings.Split(strings.TrimSpace(line), "|")
		codec, err := strconv.Atoi(fields[0])
		if err != nil {
			t.Fatal(err)
		}
		payload, err := base64.StdEncoding.DecodeString(fields[3])
		if err != nil {
			t.Fatal(err)
		}
		b := append(make([]byte, HeaderSize), payload...)
		seal(b, &Header{
			Magic: magicV2, Count: 1, Attributes: Attributes(codec), ProducerID: -1, ProducerEpoch: -1, BaseSequence: -1,
		})
		all[fields[1]] = judged{b, fields[2] == "0"}
	}
	return all
}

func produce(b []byte) error {
	return accept(b, new(Header), ValidateOptions{Timestamps: anyTime, MaxDecompressed: logLimit})
}

// wantReadable puts a batch of one record through everything that reads stored batches.
func wantReadable(t *testing.T, b []byte) {
	t.Helper()
	if !readsInOrder(b, 1, logLimit) {
		t.Error("a Reader does not read it")
	}
	if _, found, err := Find(b, func(*Record) bool { return true }, logLimit); !found || err != nil {
		t.Errorf("Find: %v, %v", found, err)
	}
	plain, err := Recompress(b, None, DefaultLevel, logLimit)
	if err != nil || produce(plain) != nil {
		t.Errorf("Recompress: %v", err)
	}
	// A tombstone's delete horizon makes compaction write the batch anew.
	rewritten, _, err := Filter(nil, b, FilterOptions{MaxDecompressed: logLimit}, func(*Record) Verdict { return Bury })
	if err != nil || !readsInOrder(rewritten, 1, logLimit) {
		t.Errorf("Filter: %v", err)
	}
}

func TestCompressedDataGetsKafkasVerdict(t *testing.T) {
	for name, v := range kafkaVerdicts(t) {
		t.Run(name, func(t *testing.T) {
			if !v.accepted {
				wantKind(t, produce(v.batch), kerr.InvalidRecord)
				return
			}
			wantKind(t, produce(v.batch), nil)
			wantReadable(t, v.batch)
		})
	}
}

// Logs written by earlier releases can hold these, although producers may not send them.
func TestStoredBatchesAreReadLeniently(t *testing.T) {
	all := kafkaVerdicts(t)
	for _, name := range []string{
		"snappy S2 repeat", "xerial S2 long repeat", "lz4 ends in a long match", "lz4 1 last literals",
		"lz4 full block with late match", "lz4 empty stored block between", "lz4 empty block first",
		"lz4 short content checksum", "zstd block beyond the single segment",
	} {
		t.Run(name, func(t *testing.T) {
			wantKind(t, produce(all[name].batch), kerr.InvalidRecord)
			wantReadable(t, all[name].batch)
		})
	}
}

func TestWideZstdFramesAreDecodedOneAtATime(t *testing.T) {
	all := kafkaVerdicts(t)
	for name, want := range map[string]chan struct{}{
		"zstd single segment of 9 MiB":       turns,
		"zstd single segment after a frame":  turns,
		"zstd wide window after a skippable": turns,
		"zstd window of 8 MiB":               streams,
	} {
		if gateOf(Zstd, all[name].batch[HeaderSize:]) != want {
			t.Errorf("%s waits at the wrong gate", name)
		}
	}
}

// repetitive returns bytes with matches of many lengths and offsets.
func repetitive(rnd *rand.Rand, size int) []byte {
	b := []byte{0}
	for len(b) < size {
		for range rnd.IntN(1 << rnd.IntN(7)) {
			b = append(b, byte(rnd.IntN(256)))
		}
		offset := 1 + rnd.IntN(min(len(b), 1<<rnd.IntN(13)))
		for range rnd.IntN(1 << rnd.IntN(10)) {
			b = append(b, b[len(b)-offset])
		}
	}
	return b[:size]
}

func wantAsStrictSnappy(t *testing.T, block []byte) {
	t.Helper()
	if size, err := s2.DecodedLen(block); err != nil || size > 1<<20 {
		return
	}
	want, wantErr := snappy.DecodeStrict(nil, block)
	got, err := snappyBlock(nil, block, produced, 0, 1<<20)
	if (err == nil) != (wantErr == nil) || !bytes.Equal(got, want) {
		t.Fatalf("%x: got %x, %v; want %x, %v", block, got, err, want, wantErr)
	}
}

func TestSnappyDecoderAgreesWithTheReference(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	for range 3000 {
		plain := repetitive(rnd, 1+rnd.IntN(2000))
		block := s2.EncodeSnappy(nil, plain)
		wantAsStrictSnappy(t, block)
		wantAsStrictSnappy(t, encodeS2(plain))
		wantAsStrictSnappy(t, block[:rnd.IntN(len(block))])
		block[rnd.IntN(len(block))] = byte(rnd.IntN(256))
		wantAsStrictSnappy(t, block)
	}
}

// encodeS2 uses the extensions that klauspost's decoder accepts, and Snappy's does not.
func encodeS2(plain []byte) []byte {
	//lint:ignore SA1019 its successor writes another format
	return s2.Encode(nil, plain)
}

func FuzzSnappyDecoder(f *testing.F) {
	plain := repetitive(rand.New(rand.NewPCG(1, 2)), 500)
	f.Add(s2.EncodeSnappy(nil, plain))
	f.Add(encodeS2(plain))
	f.Fuzz(wantAsStrictSnappy)
}

// randomLZ4Block returns a few sequences that decode, with any kind of ending.
func randomLZ4Block(rnd *rand.Rand) (block []byte) {
	more := func(n int) {
		for n -= lz4LongLength; n >= 0; n -= 0xff {
			block = append(block, byte(min(n, 0xff)))
		}
	}
	for left, size := 1+rnd.IntN(3), 0; left >= 0; left-- {
		literals, match := rnd.IntN(1<<rnd.IntN(6)), rnd.IntN(1<<rnd.IntN(11))
		if size == 0 {
			literals += 32
		}
		if left == 0 {
			if match = 0; rnd.IntN(4) == 0 {
				break
			}
		}
		block = append(block, byte(min(literals, lz4LongLength)<<4|min(match, lz4LongLength)))
		more(literals)
		for range literals {
			block = append(block, byte(rnd.IntN(256)))
		}
		if size += literals; left > 0 {
			block = le.AppendUint16(block, uint16(1+rnd.IntN(size)))
			more(match)
			size += lz4MinMatch + match
		}
	}
	return block
}

// The quick look at a block's last bytes never lets through what parsing the block rejects.
func TestLZ4EndingShortcutMissesNothing(t *testing.T) {
	rnd, out := rand.New(rand.NewPCG(1, 2)), make([]byte, 8<<10)
	for range 50_000 {
		block := randomLZ4Block(rnd)
		n, err := lz4.UncompressBlock(block, out)
		if err != nil {
			t.Fatalf("%x: %v", block, err)
		}
		blockMax := n + rnd.IntN(14)
		ending, ok := findLZ4Ending(block, blockMax)
		if want := ok && !ending.tooSoon; lz4EndsWell(block, out[:n], blockMax) != want {
			t.Fatalf("%x of at most %d bytes: want %v", block, blockMax, want)
		}
	}
}

// Compaction and recompression never write what Kafka's decoders reject.
func TestOwnCompressorsPassValidation(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	for _, size := range []int{0, 1, 9, 100, 1000, 64<<10 - 12, 64 << 10, 200_000} {
		for _, value := range [][]byte{repetitive(rnd, size), make([]byte, size)} {
			plain := withBody(None, 1, appendRecord(nil, 0, 0, nil, value, nil)...)
			for _, c := range codecs {
				for _, level := range []int{DefaultLevel, 1} {
					b, err := Recompress(slices.Clone(plain), c, level, logLimit)
					if err == nil {
						err = produce(b)
					}
					if err != nil {
						t.Errorf("%d bytes, %s, level %d: %v", size, c, level, err)
					}
				}
			}
		}
	}
}
