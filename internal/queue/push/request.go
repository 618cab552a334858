package push

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"ottla/internal/base/jsonbytes"
)

// maxMetadataBytes bounds a record's key and headers as they are sent. Few servers take more.
const maxMetadataBytes = 32 << 10

// request builds the signed request. A record chooses the name of no HTTP header.
func (d *delivery) request(now time.Time) (*http.Request, error) {
	fields, err := d.metadata()
	if err != nil {
		return nil, err
	}
	req := &http.Request{
		Method: http.MethodPost, URL: d.url, Header: make(http.Header, 16), ContentLength: int64(len(d.Value)),
	}
	if len(d.Value) > 0 {
		body := func() io.ReadCloser { return io.NopCloser(bytes.NewReader(d.Value)) }
		req.Body, req.GetBody = body(), func() (io.ReadCloser, error) { return body(), nil }
	}
	if user := d.url.User; user != nil {
		password, _ := user.Password()
		req.SetBasicAuth(user.Username(), password)
	}
	signed := make([]byte, 0, 256)
	for _, f := range fields {
		if f.value != "" { // proxies drop an empty header
			req.Header.Set(f.name, f.value)
			signed = append(signed, f.name+":"+f.value+"\n"...)
		}
	}
	id, timestamp := d.id(), strconv.FormatInt(now.Unix(), 10)
	req.Header.Set("User-Agent", "ottla")
	req.Header.Set("Content-Type", contentType(d.Value))
	req.Header.Set("Webhook-Id", id)
	req.Header.Set("Webhook-Timestamp", timestamp)
	req.Header.Set("Webhook-Signature", sign(d.keys, id, timestamp, d.Value))
	// With the same id, the signature of a crafted value would pass for that of the metadata.
	req.Header.Set("Ottla-Signature", sign(d.keys, "meta_"+id, timestamp, signed))
	return req, nil
}

func contentType(value []byte) string {
	if jsonbytes.Valid(value) {
		return "application/json"
	}
	return "application/octet-stream"
}

// id is the same for all deliveries of a record by one queue, and differs for a later record at its offset.
func (d *delivery) id() string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%x %d %d %d %s",
		d.Partition.ID[:], d.Partition.Partition, d.Offset, d.Incarnation, d.group))
	return fmt.Sprintf("msg_%x", sum[:16])
}

// recordID is like id, but does not depend on the first lease, so it also stays the same when a snapshot is restored.
// It covers the contents, because another record may then take the offset. The key and the headers are encoded.
func (d *delivery) recordID(key, headers string) string {
	hash := sha256.New()
	hash.Write(fmt.Appendf(nil, "%d %d %d %s %s %t ", d.StateID, d.Offset, d.TimestampMs, key, headers, d.Value == nil))
	hash.Write(d.Value)
	return fmt.Sprintf("rec_%x", hash.Sum(nil)[:16])
}

// field is an HTTP header.
type field struct{ name, value string }

// metadata returns the HTTP headers that Ottla-Signature covers, by name. An empty one is not sent.
func (d *delivery) metadata() ([]field, error) {
	key, headers := escape(d.Key), d.encodeHeaders()
	if len(key)+len(headers) > maxMetadataBytes {
		return nil, fmt.Errorf("the key and headers of offset %d of %s-%d exceed %d bytes when encoded",
			d.Offset, d.topic, d.Partition.Partition, maxMetadataBytes)
	}
	tombstone := ""
	if d.Value == nil {
		tombstone = "true"
	}
	return []field{
		{"ottla-delivery-count", strconv.Itoa(int(d.DeliveryCount))},
		{"ottla-headers", headers},
		{"ottla-key", key},
		{"ottla-offset", strconv.FormatInt(int64(d.Offset), 10)},
		{"ottla-partition", strconv.Itoa(int(d.Partition.Partition))},
		{"ottla-queue", escape(d.group)},
		{"ottla-record-id", d.recordID(key, headers)},
		{"ottla-timestamp", strconv.FormatInt(d.TimestampMs, 10)},
		{"ottla-tombstone", tombstone},
		{"ottla-topic", d.topic},
	}, nil
}

// encodeHeaders returns the record's headers as a query string, in their order. It stops above the limit.
func (d *delivery) encodeHeaders() string {
	var out strings.Builder
	for _, h := range d.Headers {
		out.WriteString(escape(h.Key))
		if h.Value != nil {
			out.WriteString("=" + escape(h.Value))
		}
		if out.Len() > maxMetadataBytes {
			break
		}
		out.WriteByte('&')
	}
	return strings.TrimSuffix(out.String(), "&")
}

// escape percent-encodes text for decoders of both paths and queries. It stops above the limit.
func escape[T string | []byte](text T) string {
	return strings.ReplaceAll(url.QueryEscape(string(text[:min(len(text), maxMetadataBytes+1)])), "+", "%20")
}

// sign returns one signature for each key, as the Standard Webhooks specification defines them.
func sign(keys [][]byte, id, timestamp string, content []byte) string {
	signatures := make([]string, len(keys))
	for i, key := range keys {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(id + "." + timestamp + "."))
		mac.Write(content)
		signatures[i] = "v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil))
	}
	return strings.Join(signatures, " ")
}
