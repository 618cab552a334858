package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/base/retry"
	"ottla/internal/registry/api"
	"ottla/internal/registry/connect"
	"ottla/internal/registry/search"
	"ottla/internal/registry/serde"
)

const (
	registryPatience = 30 * time.Second // how long consume waits for a registry that is unavailable
	decodeWarnings   = 10               // how many keys and values that do not decode are named
)

// decoding is the flags --decode and --filter, and their state while consume runs.
type decoding struct {
	decode   bool
	types    bool
	filter   string
	registry registryFlags

	command  *cobra.Command
	query    *search.Query // nil without --filter
	decoder  *serde.Decoder
	reached  bool // the registry has answered before
	failures int64
}

func (d *decoding) flag(c *cobra.Command) {
	d.filterFlag(c, "print")
	c.Flags().BoolVar(&d.decode, "decode", false, "print the keys and values that have a schema as JSON")
	c.Flags().BoolVar(&d.types, "record-type", false, "with --decode, begin each line with the value's type and a tab")
}

func (d *decoding) filterFlag(c *cobra.Command, verb string) {
	d.command = c
	d.registry.flag(c.Flags())
	c.Flags().StringVar(&d.filter, "filter", "",
		verb+" only the records that match `CONDITION`, such as \"value.status = 'refunded'\"")
}

// startDecoding checks the flags and connects to the registry. The caller calls finish after the last record.
func (f *consumeFlags) startDecoding(c *cobra.Command) (finish func(), err error) {
	d := &f.decoding
	switch {
	case d.types && !d.decode:
		return nil, usageErrorf(c, "--record-type needs --decode")
	case d.filter != "" && f.share:
		return nil, usageErrorf(c,
			"--filter cannot be used with --share, because the jobs that it hides would be used "+
				`up; search without --share, or give the queue a filter with "ottla queue create --filter"`)
	case d.filter != "":
		if err := d.parseFilter(time.Now()); err != nil {
			return nil, err
		}
		if f.group != "" {
			warnf(c, "group %s also commits the records that --filter leaves out", cell(f.group))
		}
	case !d.decode && d.registry.given():
		return nil, usageErrorf(c, "--registry needs --decode or --filter")
	case !d.decode:
		return func() {}, nil
	}
	return d.connect(&f.to)
}

// parseFilter reads --filter, whose ages count from now.
func (d *decoding) parseFilter(now time.Time) (err error) {
	if d.query, err = search.ParseAt(d.filter, now); err != nil {
		return usageErrorf(d.command, "invalid --filter: %v", err)
	}
	return nil
}

func (d *decoding) connect(cluster *connection) (finish func(), _ error) {
	c := d.command
	registry, done, err := d.registry.connect(c.Context(), cluster)
	if err != nil {
		return nil, err
	}
	d.decoder, d.reached = serde.NewDecoder(registry), !d.registry.given()
	return func() {
		done()
		if d.failures > decodeWarnings {
			warnf(c, "%d keys and values in all did not decode", d.failures)
		}
	}, nil
}

// recordPart is a key or a value. If it was not decoded, JSON is nil.
type recordPart struct {
	serde.Decoded
	raw     []byte
	failure string // why it does not decode

	mayCarrySchema bool // it was to be decoded, but has no schema id
}

// inspect returns the key and value to print, if the record matches. After an error that is not known, so
// the caller must not pass over the record.
func (d *decoding) inspect(
	ctx context.Context, r *kgo.Record, printsKey bool,
) (key, value recordPart, matches bool, err error) {
	key.raw, value.raw = r.Key, r.Value
	filtered := d.query != nil
	if d.decode && printsKey || filtered && d.query.ReadsKey() {
		err = d.read(ctx, r, "key", d.decoder.Key, &key)
	}
	if err == nil && (d.decode || filtered && d.query.ReadsValue()) {
		err = d.read(ctx, r, "value", d.decoder.Value, &value)
	}
	matches = err == nil && (!filtered || d.query.Match(r, key.JSON, value.JSON))
	if !d.decode {
		key, value = recordPart{raw: r.Key}, recordPart{raw: r.Value}
	}
	return key, value, matches, err
}

type decodeFunc func(context.Context, *kgo.Record) (serde.Decoded, error)

func (d *decoding) read(ctx context.Context, r *kgo.Record, name string, decode decodeFunc, p *recordPart) (err error) {
	if p.Decoded, err = decode(ctx, r); d.reached && registryMayRecover(err) {
		p.Decoded, err = d.awaitRegistry(ctx, r, decode)
	}
	if err == nil {
		d.reached = true
		return nil
	}
	if errors.Is(err, serde.ErrNoSchema) {
		p.mayCarrySchema = true
		return nil
	}
	place := fmt.Sprintf("the %s at offset %d of partition %s-%d", name, r.Offset, r.Topic, r.Partition)
	if !errors.Is(err, serde.ErrUndecodable) {
		return cannotInRegistry("decode "+place, err)
	}
	p.failure = err.Error()
	if d.failures++; d.failures <= decodeWarnings {
		warnf(d.command, "%s %s", place, p.failure)
	}
	return nil
}

func (d *decoding) awaitRegistry(ctx context.Context, r *kgo.Record, decode decodeFunc) (serde.Decoded, error) {
	warnf(d.command, "the schema registry is unavailable; waiting for up to %v", registryPatience)
	for deadline := time.Now().Add(registryPatience); ; {
		if !retry.Sleep(ctx, time.Second) {
			return serde.Decoded{}, ctx.Err()
		}
		if decoded, err := decode(ctx, r); !registryMayRecover(err) || time.Now().After(deadline) {
			return decoded, err
		}
	}
}

func registryMayRecover(err error) bool {
	if !errors.Is(err, serde.ErrRegistry) {
		return false
	}
	status := api.CodeOf(err).Status()
	return admin.Unavailable(err) || status == http.StatusTooManyRequests || status >= http.StatusInternalServerError
}

// text is the part in plain output.
func (p recordPart) text() []byte {
	if p.JSON != nil {
		return p.JSON
	}
	return p.raw
}

// recordType is what a table has in its column record_type, or "" if the part neither names nor carries a schema.
func (p recordPart) recordType() string {
	if p.failure != "" {
		return ""
	}
	if p.mayCarrySchema {
		if e, ok := connect.Cut(p.raw); ok {
			return e.Name
		}
	}
	return cmp.Or(p.Name, p.Subject)
}
