package push

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// maxMetadataBytes bounds a record's key and headers as they are sent. Few servers take more.
const maxMetadataBytes = 32 << 10

// request builds the signed request. A record chooses the name of no HTTP header.
func (d *delivery) request(now time.Time) (*http.Request, error) {
	fields, err := d.metadata()
	if err != nil {
		return nil, err
	}
	req := &http.Request{Method: http.MethodPost, URL: d.url, Header: http.Header{}, ContentLength: int64(len(d.Value))}
	if len(d.Value) > 0 {
		body := func() io.ReadCloser { return io.NopCloser(bytes.NewReader(d.Value)) }
		req.Body, req.GetBody = body(), func() (io.ReadCloser, error) { return body(), nil }
	}
	if user := d.url.User; user != nil {
		password, _ := user.Password()
		req.SetBasicAuth(user.Username(), password)
	}
	var signed []byte
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		req.Header.Set(name, fields[name])
		signed = fmt.Appendf(signed, "%s:%s\n", name, fields[name])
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
	if json.Valid(value) {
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

// metadata returns the HTTP headers that Ottla-Signature covers. None is empty, since proxies drop those.
func (d *delivery) metadata() (map[string]string, error) {
	key, headers := escape(d.Key), d.encodeHeaders()
	if len(key)+len(headers) > maxMetadataBytes {
		return nil, fmt.Errorf("the key and headers of offset %d of %s-%d exceed %d bytes when encoded",
			d.Offset, d.topic, d.Partition.Partition, maxMetadataBytes)
	}
	fields := map[string]string{
		"ottla-queue":          escape(d.group),
		"ottla-topic":          d.topic,
		"ottla-partition":      strconv.Itoa(int(d.Partition.Partition)),
		"ottla-offset":         strconv.FormatInt(int64(d.Offset), 10),
		"ottla-timestamp":      strconv.FormatInt(d.TimestampMs, 10),
		"ottla-delivery-count": strconv.Itoa(int(d.DeliveryCount)),
		"ottla-record-id":      d.recordID(key, headers),
		"ottla-key":            key,
		"ottla-headers":        headers,
	}
	if d.Value == nil {
		fields["ottla-tombstone"] = "true"
	}
	maps.DeleteFunc(fields, func(_, value string) bool { return value == "" })
	return fields, nil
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
