package bucket

import (
	"cmp"
	"context"
	"crypto/md5"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

const (
	maxPutBytes = 5 << 30
	// maxIdleConnections covers the parallel GETs of remote reads, so that each block needs no handshake.
	maxIdleConnections = 128
	crc32cHeader       = "x-amz-checksum-crc32c"
)

// s3 is a prefix of a bucket in an S3-compatible store.
type s3 struct {
	s3Address
	client      *minio.Core
	bucket      string
	prefix      string             // empty, or ends with "/"
	encryption  encrypt.ServerSide // nil for the bucket's default
	transport   *http.Transport
	credentials *credentialSource

	useMD5        atomic.Bool // the store refuses CRC32C, or ignores it on an exposed connection
	singleDeletes atomic.Bool // the store has no bulk delete
}

func newS3(c Config, name, prefix string, stallTimeout time.Duration) (backend, error) {
	if err := s3utils.CheckValidBucketName(name); err != nil {
		return nil, fmt.Errorf("ottla.storage.url has an invalid bucket name: %w", err)
	}
	if strings.HasSuffix(name, "--x-s3") || strings.HasSuffix(name, "--xa-s3") {
		return nil, errors.New("ottla.storage.url names a directory bucket (S3 Express One Zone), which cannot list " +
			"objects by any prefix of their keys: use a general purpose bucket")
	}
	address, err := c.s3Address(name)
	if err != nil {
		return nil, err
	}
	s := &s3{s3Address: address, bucket: name, prefix: prefix}
	if s.encryption, err = newEncryption(c.KMSKey); err != nil {
		return nil, err
	}
	transport := newTransport(c, stallTimeout)
	if s.credentials, err = newCredentialSource(c, s.region, transport, stallTimeout); err != nil {
		return nil, err
	}
	s.transport = transport
	if s.client, err = s.newClient(checkedTransport{next: transport}); err != nil {
		return nil, fmt.Errorf("ottla.storage.endpoint is invalid: %w", err)
	}
	if s3utils.IsGoogleEndpoint(*s.endpoint) {
		s.useMD5.Store(true)
		s.singleDeletes.Store(true)
	}
	return s, nil
}

func (s *s3) newClient(transport http.RoundTripper) (*minio.Core, error) {
	lookup := minio.BucketLookupPath
	if s.virtual {
		lookup = minio.BucketLookupDNS
	}
	if s3utils.IsAmazonEndpoint(*s.endpoint) {
		transport = pinnedTransport{s, transport}
	}
	client, err := minio.NewCore(s.endpoint.Host, &minio.Options{
		Creds: s.credentials.forClient(), Secure: s.endpoint.Scheme == "https", Region: s.region,
		BucketLookup: lookup, Transport: transport, MaxRetries: 1,
	})
	if err == nil {
		client.SetS3EnableDualstack(false) // so that requests to the usual hosts are signed only once
	}
	return client, err
}

// parseEndpoint never quotes the endpoint in its errors, because a wrong one may hold a secret.
func parseEndpoint(text string) (*url.URL, error) {
	if strings.Contains(text, "@") {
		return nil, errors.New("ottla.storage.endpoint must not contain credentials: " +
			"set ottla.storage.access.key and ottla.storage.secret.key")
	}
	u, err := url.Parse(text)
	switch {
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "":
		return nil, errors.New("ottla.storage.endpoint must have the form https://HOST[:PORT] or http://HOST[:PORT]")
	case strings.Trim(u.Path, "/") != "" || strings.ContainsAny(text, "?#"):
		return nil, errors.New("ottla.storage.endpoint must not have a path or a query: " +
			"the bucket belongs in ottla.storage.url")
	}
	return &url.URL{Scheme: u.Scheme, Host: u.Host}, nil
}

// newTransport speaks HTTP/1.1 only, so that parallel requests have connections of their own and a stall
// closes just one. It trusts the system's certificate authorities, which SSL_CERT_FILE selects.
func newTransport(c Config, stallTimeout time.Duration) *http.Transport {
	t := &http.Transport{
		DialContext:         c.Dial,
		TLSHandshakeTimeout: stallTimeout,
		MaxIdleConnsPerHost: maxIdleConnections,
		IdleConnTimeout:     15 * time.Second, // before the store closes them
		DisableCompression:  true,
		WriteBufferSize:     64 << 10,
	}
	if c.Dial == nil {
		t.Proxy = http.ProxyFromEnvironment
		t.DialContext = (&net.Dialer{Timeout: stallTimeout / 3}).DialContext
	}
	dial := t.DialContext
	t.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if tcp, ok := conn.(*net.TCPConn); ok && err == nil {
			return uploadConn{tcp}, nil
		}
		return conn, err
	}
	return t
}

// uploadConn sends the body of a plain HTTP request with an eighth of the system calls of a *net.TCPConn.
type uploadConn struct{ net.Conn }

// ReadFrom implements io.ReaderFrom.
func (c uploadConn) ReadFrom(r io.Reader) (int64, error) { return copyInChunks(c.Conn, r) }

// request signs and sends one request, and explains its failure.
func (s *s3) request(a *attempt, op Op, send func(context.Context) error) error {
	if err := s.credentials.refresh(a.ctx); err != nil {
		return err
	}
	used := s.credentials.current.Load()
	var r reply
	err := send(context.WithValue(a.ctx, replyKey{}, &r))
	if err == nil {
		if op == OpPut && s.encryption != nil && !r.encrypted {
			return errNotEncrypted
		}
		return nil
	}
	a.noteFailure(r.status, minio.ToErrorResponse(err).Code, r.retryAfter)
	explained := s.explain(a, op, r, err)
	switch minio.ToErrorResponse(err).Code {
	// Amazon answers a revoked session with AccessDenied.
	case "ExpiredToken", "InvalidToken", "InvalidTokenId", "TokenRefreshRequired", "InvalidAccessKeyId", "AccessDenied":
		return s.credentials.replace(a.ctx, used, explained)
	}
	return explained
}

func (s *s3) put(a *attempt, key string, body io.ReaderAt, size int64) error {
	if size > maxPutBytes {
		return fmt.Errorf("an object of %d bytes exceeds S3's limit of 5 GiB: lower ottla.storage.object.bytes", size)
	}
	useMD5 := s.useMD5.Load()
	err := s.putWith(a, key, body, size, useMD5)
	if !useMD5 && (errors.Is(err, errChecksumRefused) || errors.Is(err, errChecksumIgnored)) {
		if err = s.putWith(a, key, body, size, true); err == nil {
			s.useMD5.Store(true)
		}
	}
	return err
}

// putWith does not sign the payload, which would cost a SHA-256 of it. A checksum in a signed header lets
// the store detect corruption in transit.
func (s *s3) putWith(a *attempt, key string, body io.ReaderAt, size int64, useMD5 bool) error {
	sum, err := checksumOf(body, size, useMD5)
	if err != nil {
		return cmp.Or(context.Cause(a.ctx), err)
	}
	checksum := base64.StdEncoding.EncodeToString(sum)
	options, contentMD5 := minio.PutObjectOptions{DisableContentSha256: true, ServerSideEncryption: s.encryption}, checksum
	if !useMD5 {
		options.UserMetadata, contentMD5 = map[string]string{crc32cHeader: checksum}, ""
	}
	var stored minio.UploadInfo
	err = s.request(a, OpPut, func(ctx context.Context) (err error) {
		reader := io.NewSectionReader(body, 0, size)
		stored, err = s.client.PutObject(ctx, s.bucket, s.prefix+key, reader, size, contentMD5, "", options)
		return err
	})
	switch {
	case err != nil || useMD5 || stored.ChecksumCRC32C == checksum:
		return err
	case stored.ChecksumCRC32C != "":
		return errNotIntact(s.endpoint, "its CRC32C differs")
	case exposed(s.endpoint):
		return errChecksumIgnored
	}
	return nil
}

// checksumOf returns the MD5 or the CRC32C of the first size bytes of body.
func checksumOf(body io.ReaderAt, size int64, useMD5 bool) ([]byte, error) {
	var sum hash.Hash = crc32.New(crc32.MakeTable(crc32.Castagnoli))
	if useMD5 {
		sum = md5.New()
	} else if body, ok := body.(Checksummed); ok {
		return binary.BigEndian.AppendUint32(nil, body.CRC32C), nil
	}
	_, err := copyInChunks(sum, io.NewSectionReader(body, 0, size))
	return sum.Sum(nil), err
}

// copyInChunks is io.Copy through a large buffer from the pool.
func copyInChunks(to io.Writer, from io.Reader) (int64, error) {
	chunk := chunks.Get().(*[chunkBytes]byte)
	defer chunks.Put(chunk)
	return io.CopyBuffer(struct{ io.Writer }{to}, from, chunk[:]) // hides ReadFrom, which would ignore the buffer
}

// exposed reports whether bytes cross a network without the integrity check of TLS. Only then is MD5,
// which costs far more CPU time than CRC32C, worth sending to a store that ignores CRC32C.
func exposed(endpoint *url.URL) bool {
	host := endpoint.Hostname()
	return endpoint.Scheme == "http" && host != "localhost" && !net.ParseIP(host).IsLoopback()
}

func (s *s3) get(a *attempt, key string, position int64, p []byte) error {
	return getRange(position, p, func(r byteRange) error {
		var options minio.GetObjectOptions
		options.Set("Range", r.header())
		return s.request(a, OpGet, func(ctx context.Context) error {
			body, info, header, err := s.client.GetObject(ctx, s.bucket, s.prefix+key, options)
			if err != nil {
				return err
			}
			defer body.Close()
			return r.fill(a, header, info.Size, body)
		})
	})
}

func (s *s3) list(prefix string) func(*attempt) (page, error) {
	token := ""
	return func(a *attempt) (p page, err error) {
		err = s.request(a, OpList, func(ctx context.Context) error {
			result, err := s.listPage(ctx, s.prefix+prefix, token)
			if err != nil {
				return err
			}
			for _, o := range result.Contents {
				key, ours := strings.CutPrefix(o.Key, s.prefix)
				if ours && ValidKey(key) && strings.HasPrefix(key, prefix) {
					p.objects = append(p.objects, Info{Key: key, Size: o.Size, Modified: o.LastModified})
				}
			}
			p.more, token = result.IsTruncated, result.NextContinuationToken
			return nil
		})
		return p, err
	}
}

// listPage fetches one page. minio-go's call for that takes no context, and its iterator hides the pages.
// So each page has a client whose transport supplies the context.
func (s *s3) listPage(ctx context.Context, prefix, token string) (minio.ListBucketV2Result, error) {
	client, err := s.newClient(checkedTransport{next: s.transport, ctx: ctx})
	if err != nil {
		return minio.ListBucketV2Result{}, err
	}
	result, err := client.ListObjectsV2(s.bucket, prefix, "", token, "", maxPageKeys)
	if err == nil && result.Name == "" {
		err = errOtherServer // any XML document decodes as an empty list
	}
	return result, err
}

func (s *s3) deleteLimit() int {
	if s.singleDeletes.Load() {
		return 1
	}
	return maxPageKeys
}

func (s *s3) delete(a *attempt, keys []string) error {
	if len(keys) == 1 {
		return s.request(a, OpDelete, func(ctx context.Context) error {
			return unlessMissing(s.client.RemoveObject(ctx, s.bucket, s.prefix+keys[0], minio.RemoveObjectOptions{}))
		})
	}
	objects := make(chan minio.ObjectInfo, len(keys))
	for _, key := range keys {
		objects <- minio.ObjectInfo{Key: s.prefix + key}
	}
	close(objects)
	allAnswered := false
	err := s.request(a, OpDelete, func(ctx context.Context) (err error) {
		confirmed := 0
		for result := range s.client.RemoveObjectsWithResult(ctx, s.bucket, objects, minio.RemoveObjectsOptions{}) {
			failure := unlessMissing(result.Err)
			if err == nil || isThrottleCode(minio.ToErrorResponse(failure).Code) {
				err = failure
			}
			confirmed++
		}
		allAnswered = confirmed == len(keys)
		unsupported := []int{http.StatusBadRequest, http.StatusMethodNotAllowed, http.StatusNotImplemented}
		refusal := minio.ToErrorResponse(err)
		// minio-go drops some errors of single keys, which then are missing from the results.
		if err == nil && !allAnswered ||
			slices.Contains(unsupported, refusal.StatusCode) && s.cause(OpDelete, reply{}, refusal) == nil {
			s.singleDeletes.Store(true)
			return errNoBulkDelete
		}
		return err
	})
	if err != nil && allAnswered && a.status == http.StatusOK && !a.throttled {
		return undeletableError{err} // the error is that of a single key
	}
	return err
}

// unlessMissing ignores the error that some stores give for deleting a missing object.
func unlessMissing(err error) error {
	if minio.ToErrorResponse(err).Code == minio.NoSuchKey {
		return nil
	}
	return err
}
