package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/usageadmin"
	"ottla/internal/base/phrase"
	"ottla/internal/registry/client"
	"ottla/internal/registry/schema"
	"ottla/internal/registry/serde"
)

// keyWidth is how many characters of a key the table shows.
const keyWidth = 64

// keysView is the JSON of top --by key.
type keysView struct {
	*usageadmin.KeySample
	Keys    []keyRow `json:"keys"`
	Omitted int      `json:"omitted"` // keys of the sample beyond --limit
}

type keyRow struct {
	Raw     jsonBytes       `json:"key"`
	Decoded json.RawMessage `json:"decoded_key,omitempty"`
	*usageadmin.Key
}

func (o *topOptions) printKeys(c *cobra.Command, cl *kgo.Client) error {
	sample, err := usageadmin.SampleKeys(c.Context(), cl, o.topic)
	if err != nil {
		return err
	}
	keys, omitted := firstRows(sample.Keys, o.limit)
	v := keysView{sample, make([]keyRow, len(keys)), omitted}
	for i, k := range keys {
		v.Keys[i] = keyRow{Raw: k.Key, Key: k}
	}
	if err := decodeKeys(c.Context(), cl, o.topic, v.Keys); err != nil {
		warnf(c, "keys are shown without their schemas: %v", err)
	}
	if o.out.json() {
		return o.out.value(c, v)
	}
	_, err = fmt.Fprint(c.OutOrStdout(), v.text())
	return err
}

// decodeKeys uses the cluster's registry. Keys that have no schema, or do not match it, stay as they are.
func decodeKeys(ctx context.Context, cl *kgo.Client, topic string, rows []keyRow) error {
	ctx, cancel := context.WithTimeout(ctx, admin.ReportTimeout)
	defer cancel()
	decoder := serde.NewDecoder(client.OverKafka(&stickyBroker{client: cl}))
	for i, k := range rows {
		headers := []kgo.RecordHeader{{Key: schema.KeyHeader, Value: k.SchemaHeader}}
		decoded, err := decoder.Key(ctx, &kgo.Record{Topic: topic, Key: k.Raw, Headers: headers})
		if err != nil && !errors.Is(err, serde.ErrNoSchema) && !errors.Is(err, serde.ErrUndecodable) {
			return err
		}
		if len(k.Raw) == k.KeyBytes {
			rows[i].Decoded = decoded.JSON
		}
	}
	return nil
}

func (v keysView) text() string {
	window := "in the topic"
	if v.WindowSeconds > 0 {
		window = fmt.Sprintf("of the last %d min", v.WindowSeconds/60)
	}
	text := fmt.Sprintf("Sampled %d of about %.0f committed records %s, and fetched %s.\n",
		v.SampledRecords, v.Records, window, usageadmin.FormatBytes(float64(v.FetchedBytes)))
	if v.Unread > 0 {
		text += fmt.Sprintf("The sample ended before the quietest partitions, which have %s of the records.\n",
			usageadmin.FormatShare(float64(v.Unread)/v.Records))
	}
	if float64(v.Undecided) > v.Records/10 {
		text += fmt.Sprintf("Open transactions hide %s.\n", count(v.Undecided, "more offset"))
	}
	t := table{columns: []string{"key", "partition", "records", "share", "bytes", "byte share"}}
	for _, k := range v.Keys {
		t.rows = append(t.rows, []any{k.text(), phrase.Abbreviate(cells(k.Partitions)), fmt.Sprintf("%.0f", k.Records),
			usageadmin.FormatShare(k.Share), usageadmin.FormatBytes(k.Bytes), usageadmin.FormatShare(k.ByteShare)})
	}
	return text + "\n" + t.String() + omittedLine(v.Omitted)
}

// text is the key for a table, which quotes control characters. What is not the key's own text is in parentheses.
func (k keyRow) text() string {
	text := string(k.Raw)
	switch {
	case k.Raw == nil:
		return "(null)"
	case len(k.Raw) == 0:
		return "(empty)"
	case k.Decoded != nil:
		text = "(decoded) " + string(k.Decoded)
	case !utf8.ValidString(text) || strings.Contains(text, "\x00"):
		text = fmt.Sprintf("(hex) %x", text)
	case strings.HasPrefix(text, "(") || strings.TrimSpace(text) != text:
		text = "(text) " + strconv.Quote(text)
	}
	if utf8.RuneCountInString(text) > keyWidth {
		return fmt.Sprintf("%.*s… (%d bytes)", keyWidth, text, k.KeyBytes)
	}
	return text
}
