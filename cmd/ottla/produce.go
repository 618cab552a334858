package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/mirroradmin"
)

// produceFlags is how lines become records.
type produceFlags struct {
	to           connection
	file         string
	keySeparator string
	key          string
	headers      []string
	partition    int32
	acks         string
	codec        string
	maxBytes     int32
	idempotent   bool
	progress     bool
	raw          bool
	tombstone    bool
	format       string // of the input
	keepsPlace   bool   // a line of JSON chooses its partition
	schedule     scheduleFlags
	schemas      encodeFlags
}

var (
	codecs = map[string]kgo.CompressionCodec{
		"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
		"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
	}
	acks = map[string]kgo.Acks{
		"0": kgo.NoAck(), "1": kgo.LeaderAck(), "-1": kgo.AllISRAcks(), "all": kgo.AllISRAcks(),
	}
)

func newProduce() *cobra.Command {
	var f produceFlags
	c := &cobra.Command{
		Use:   "produce TOPIC",
		Short: "Produce one record for each line of standard input or a file",
		Long: `Produce one record for each line of standard input or a file, and wait until the broker has
acknowledged them all. A topic that does not exist is created if the broker allows it.

A leading byte order mark and a carriage return at the end of a line are dropped, and UTF-16 or
UTF-32 text with a byte order mark is converted to UTF-8; --raw turns this off. After a signal or
a failure, the command prints how many records were acknowledged and how many were not.

With --schema, each value is a JSON document, which is encoded with a schema from the registry.
Blank lines are skipped, and the command stops at the first line that does not fit the schema.

With --input json, each line is a record as "ottla consume --output json" writes it. The record
keeps its key, value, headers, timestamp and, unless --partition is given, its partition.`,
		Example: `  seq 1000 | ottla produce numbers
  echo alice:42 | ottla produce scores --key-separator : --header source=shell
  ottla produce events --file events.jsonl --compression zstd
  ottla produce orders --file orders.jsonl --schema orders-value
  ottla consume orders --exit-at-end --output json | ottla produce replay --input json
  echo reminder | ottla produce mail --delay 10m --ttl 1h --priority 9`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: f.to.completeTopics,
		RunE: func(c *cobra.Command, args []string) error {
			if err := f.checkFormat(c); err != nil {
				return err
			}
			if err := f.applySchedule(c, args[0]); err != nil {
				return err
			}
			if f.partition < -1 {
				return usageErrorf(c, "invalid --partition %d: it is negative", f.partition)
			}
			if c.Flags().Changed("idempotent") && f.idempotent && (f.acks == "0" || f.acks == "1") {
				return usageErrorf(c, "--idempotent needs --acks all")
			}
			if err := f.loadSchemas(c); err != nil {
				return err
			}
			return f.run(c, args[0])
		},
	}
	f.to.flag(c)
	f.schedule.flag(c)
	f.schemas.flag(c)
	c.Flags().StringVarP(&f.file, "file", "f", "-", "`FILE` to read; - is standard input")
	c.Flags().StringVar(&f.format, "input", "lines",
		"input `FORMAT`: lines, or json for what \"ottla consume --output json\" writes")
	c.Flags().StringVarP(&f.keySeparator, "key-separator", "K", "",
		"split each line into key and value at the first `SEPARATOR`, which may have the escapes "+
			`\t, \r, \0, \xHH and \\`)
	c.Flags().StringVarP(&f.key, "key", "k", "", "`KEY` of every record whose line has none")
	c.Flags().StringArrayVarP(&f.headers, "header", "H", nil, "header of every record, as `KEY=VALUE`; repeatable")
	c.Flags().Int32VarP(&f.partition, "partition", "p", -1, "partition to produce to; -1 chooses by key")
	c.Flags().StringVar(&f.acks, "acks", "all", "`ACKS` to wait for: 0, 1 or all")
	c.Flags().StringVarP(&f.codec, "compression", "z", "none",
		"compression `CODEC`: none, gzip, snappy, lz4 or zstd")
	c.Flags().Int32Var(&f.maxBytes, "max-bytes", 1000012,
		"largest line and largest batch, in bytes; the topic's max.message.bytes must allow it")
	c.Flags().BoolVar(&f.idempotent, "idempotent", true,
		"use the idempotent producer, so that retries write no duplicates; needs --acks all")
	c.Flags().BoolVar(&f.progress, "progress", false,
		"always print progress; by default it goes only to a terminal on which the records are not typed")
	c.Flags().BoolVarP(&f.tombstone, "tombstone", "Z", false,
		"send an empty value as null, which deletes its key from a compacted topic")
	c.Flags().BoolVar(&f.raw, "raw", false,
		"split at line feeds and change no byte: keep a byte order mark and carriage returns, and do not convert "+
			"UTF-16 or UTF-32")
	return c
}

func (f *produceFlags) options(topic string) ([]kgo.Opt, error) {
	codec, ok := codecs[f.codec]
	if !ok {
		return nil, fmt.Errorf("invalid --compression %q: use none, gzip, snappy, lz4 or zstd", f.codec)
	}
	a, ok := acks[f.acks]
	if !ok {
		return nil, fmt.Errorf("invalid --acks %q: use 0, 1 or all", f.acks)
	}
	opts := []kgo.Opt{kgo.DefaultProduceTopic(topic), kgo.ProducerBatchCompression(codec), kgo.RequiredAcks(a),
		kgo.AllowAutoTopicCreation(), kgo.RecordDeliveryTimeout(deliveryTimeout),
		kgo.ProducerBatchMaxBytes(f.maxBytes), kgo.BrokerMaxWriteBytes(max(100<<20, 2*f.maxBytes))}
	if a != kgo.AllISRAcks() || !f.idempotent {
		opts = append(opts, kgo.DisableIdempotentWrite())
	} else {
		// Without this, deliveryTimeout does not apply to a record in flight. The command never sends a
		// failed record again, so the option causes no duplicates.
		opts = append(opts, kgo.AllowIdempotentProduceCancellation())
	}
	if f.partition >= 0 {
		opts = append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	}
	return opts, nil
}

const (
	deliveryTimeout = 2 * time.Minute // how long a record may stay without an answer, as in Kafka's clients
	countTimeout    = time.Second     // how long a command that stops early counts the lines left in a file
)

// run produces every line of the input and waits until all are acknowledged. A signal or the first
// failed record stops it: records in flight get stopGrace, and the error has the counts.
func (f *produceFlags) run(c *cobra.Command, topic string) error {
	ctx, in := c.Context(), c.InOrStdin()
	opts, err := f.options(topic)
	if err != nil {
		return err
	}
	headers, err := f.recordHeaders(c)
	if err != nil {
		return err
	}
	separator, err := parseSeparator(f.keySeparator)
	if err != nil {
		return err
	}
	if f.file != "-" {
		// Opening a named pipe blocks until it has a writer.
		file, err := interruptibly(ctx, func() (*os.File, error) { return os.Open(f.file) })
		if err != nil {
			return fmt.Errorf("cannot read --file: %w", err)
		}
		defer file.Close() // read only: nothing to lose
		in = file
	}
	p := &production{produceFlags: f, topic: topic, parsedHeaders: headers, separator: separator,
		warnf: func(format string, args ...any) { warnf(c, format, args...) },
		meter: startProgress("produced", f.progress || progressFitsInput(c.ErrOrStderr(), in))}
	defer p.meter.end()
	stopping, stop := context.WithCancel(ctx)
	defer stop()
	p.stop = stop
	if size, ok := regularFileSize(in); ok {
		p.meter.total.Store(size)
		p.fromFile = true
	} else {
		in = &interruptibleReader{ctx: stopping, r: in}
	}
	if string(separator) != f.keySeparator {
		p.asTyped = []byte(f.keySeparator)
	}
	p.input = newLineReader(in, int(f.maxBytes), f.raw)
	if f.readsJSON() {
		p.input.growth = jsonGrowth
	}
	if f.keepsPlace {
		p.sources = map[string]context.Context{}
		opts = append(opts, kgo.RecordPartitioner(kgo.BasicConsistentPartitioner(p.partitionerOfJSON)))
	}

	err = p.send(stopping, opts)
	p.warnOfInput()
	if err == nil && ctx.Err() == nil {
		return nil
	}
	stop()
	if err == nil || ctx.Err() != nil && errors.Is(err, context.Canceled) {
		return interrupted(ctx, p.summary())
	}
	return fmt.Errorf("%w\n%s", err, p.summary())
}

func regularFileSize(in io.Reader) (size int64, regular bool) {
	if file, ok := in.(*os.File); ok {
		if info, err := file.Stat(); err == nil && info.Mode().IsRegular() {
			return info.Size(), true
		}
	}
	return 0, false
}

// production is one run of produce.
type production struct {
	*produceFlags
	topic         string
	parsedHeaders []kgo.RecordHeader
	separator     []byte // of key and value; empty: lines are not split
	asTyped       []byte // the separator with its escapes, until a line has shown which form the input has
	unsplit       int64  // lines without the separator
	blank         int64  // lines that --schema has skipped
	warnf         func(format string, args ...any)
	input         *lineReader
	fromFile      bool         // the input is a regular file
	meter         *progress    // counts the acknowledged records
	handed        int64        // records given to the client
	partitions    atomic.Int32 // of the topic, with keepsPlace and once it is known
	stop          context.CancelFunc
	failure       atomic.Pointer[error] // of the first record that failed

	sources map[string]context.Context // see sourceContext
}

// send produces lines until the input or ctx ends, and then waits for the acknowledgements.
func (p *production) send(ctx context.Context, opts []kgo.Opt) error {
	// The end of the client also ends a Produce call that is blocked by a full buffer.
	alive, cancel := withGrace(ctx, stopGrace)
	defer cancel()
	cl, err := p.to.clientUntil(ctx, alive, opts...)
	if err != nil {
		return err
	}
	defer cl.Close()
	if err := admin.CheckNotRestoring(ctx, cl, p.topic); err != nil {
		return err
	}
	persist := sync.OnceFunc(watchOf(ctx).persist)
	answered := func(size int64, err error) {
		if err == nil {
			persist()
			p.meter.add(1, size)
			p.meter.done.Add(size + 1)
		} else if alive.Err() == nil {
			first := err
			p.failure.CompareAndSwap(nil, &first)
			p.stop()
		}
	}
	var readErr error
	// After a signal, lines that were already taken from a pipe are still sent: they exist nowhere else.
	for p.failure.Load() == nil && alive.Err() == nil && (ctx.Err() == nil || !p.fromFile) {
		var line []byte
		if line, readErr = p.input.next(); readErr != nil {
			break
		}
		if p.skips(line) {
			p.blank++
			continue
		}
		var r *kgo.Record
		if !p.readsJSON() {
			r = p.record(line)
		} else if r, readErr = p.recordOfJSON(alive, cl, line); readErr != nil {
			break
		}
		if p.tombstone && len(r.Value) == 0 {
			r.Value = nil
		}
		if readErr = p.schemas.encode(r, p.input.lines); readErr != nil {
			break
		}
		p.handed++
		size, number, partition := int64(len(line)), p.input.lines, r.Partition
		cl.Produce(context.Background(), r, func(r *kgo.Record, err error) {
			answered(size, cmp.Or(p.checkPartition(r, partition, number), err))
		})
	}
	if errors.Is(readErr, io.EOF) || errors.Is(readErr, context.Canceled) {
		readErr = nil
	}
	flushErr := cl.Flush(alive)
	if failure := p.failure.Load(); failure != nil {
		text := cmp.Or(refusalText(p.topic, *failure), mirroradmin.ExplainMirrorPolicy(alive, cl, p.topic, *failure),
			policyText(*failure))
		err := admin.CannotProduce(alive, cl, p.topic, *failure, text)
		if errors.Is(*failure, kgo.ErrRecordTimeout) { // franz-go does not say which error it has retried
			err = fmt.Errorf(`%w; "ottla cluster health" shows failed brokers, disks and object stores`, err)
		}
		return errors.Join(err, readErr)
	}
	return cmp.Or(readErr, flushErr)
}

// summary says what became of the input. It reads no further from a pipe or a terminal.
func (p *production) summary() string {
	ctx, cancel := context.WithTimeout(context.Background(), countTimeout)
	defer cancel()
	p.input.countRest(ctx)
	acknowledged, verb := p.meter.records.Load(), "acknowledged"
	if p.acks == "0" {
		verb = "written to the connection"
	}
	missing := p.input.lines - p.blank - acknowledged
	text := fmt.Sprintf("%s %s, %d not %[2]s", count(acknowledged, "record"), verb, missing)
	if missing > 0 {
		text += fmt.Sprintf(" (%d not sent, %d may or may not be in the topic)",
			p.input.lines-p.blank-p.handed, p.handed-acknowledged)
	}
	if !p.input.ended {
		text += "; any further input was not read"
	}
	return text
}

// recordHeaders returns the headers sorted by key.
func (f *produceFlags) recordHeaders(c *cobra.Command) ([]kgo.RecordHeader, error) {
	var headers []kgo.RecordHeader
	for _, header := range f.headers {
		key, value, err := cutPair(header)
		if err != nil {
			return nil, fmt.Errorf("--header: %w", err)
		}
		if slices.ContainsFunc(headers, func(h kgo.RecordHeader) bool { return h.Key == key }) {
			return nil, usageErrorf(c, "the header %s is given more than once", cell(key))
		}
		headers = append(headers, kgo.RecordHeader{Key: key, Value: []byte(value)})
	}
	slices.SortFunc(headers, func(a, b kgo.RecordHeader) int { return strings.Compare(a.Key, b.Key) })
	return headers, nil
}

// policyText stands in for the broker's message, which franz-go drops.
func policyText(err error) string {
	if !errors.Is(err, kerr.PolicyViolation) {
		return ""
	}
	return `the topic refuses records, as it does while its team is at its limit of bytes; "ottla team list" and ` +
		`"ottla cluster health" show the cause`
}
