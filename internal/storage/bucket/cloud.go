package bucket

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// maxPageBytes is several times the size of a page of maxPageKeys of the longest keys.
const maxPageBytes = 16 << 20

// cloud is a prefix of a container at Azure or of a bucket at Google. Both take PUT, GET and DELETE at an object's
// URL, and send lists and errors in XML.
type cloud struct {
	provider    provider
	service     string   // the provider's name for its store
	endpoint    *url.URL // an emulator's has a path
	bucket      string
	prefix      string // empty, or ends with "/"
	transport   *http.Transport
	credentials *credentialSource

	putStatus, deleteStatus int // of a successful response
}

// provider is what differs between Azure and Google.
type provider interface {
	// putHeader returns the header of an upload, with a checksum that the store verifies.
	putHeader(body io.ReaderAt, size int64) (http.Header, error)
	// authorize completes a request that is otherwise ready to be sent.
	authorize(*http.Request, *lease)
	listQuery(prefix, marker string) url.Values
	// decodePage returns objects with their full keys. The marker is empty on the last page.
	decodePage(document []byte) (objects []Info, marker string, err error)
	// cause explains the errors that have a known cause, and returns nil for the others.
	cause(cloudRefusal) error
}

func (c *cloud) newRequest(method, path string) *http.Request {
	u := *c.endpoint
	u.Path += "/" + c.bucket + path
	u.RawPath = s3utils.EncodePath(u.Path)
	return &http.Request{Method: method, URL: &u, Header: http.Header{}}
}

// send makes one request, and gives a successful response to read. It follows no redirect.
func (c *cloud) send(a *attempt, request *http.Request, read func(*http.Response) error) error {
	if err := c.credentials.refresh(a.ctx); err != nil {
		return err
	}
	keys := c.credentials.current.Load()
	c.provider.authorize(request, keys)
	response, err := c.transport.RoundTrip(request.WithContext(a.ctx))
	if err != nil {
		return c.explain(a, 0, err)
	}
	defer response.Body.Close()
	if response.StatusCode >= http.StatusMultipleChoices {
		return c.explainRefusal(a, response, keys)
	}
	if err := read(response); err != nil {
		return c.explain(a, response.StatusCode, err)
	}
	return nil
}

func (c *cloud) put(a *attempt, key string, body io.ReaderAt, size int64) error {
	header, err := c.provider.putHeader(body, size)
	if err != nil {
		return cmp.Or(context.Cause(a.ctx), err)
	}
	request := c.newRequest(http.MethodPut, "/"+c.prefix+key)
	request.Header, request.ContentLength = header, size
	if size > 0 {
		request.Body = io.NopCloser(io.NewSectionReader(body, 0, size))
	}
	return c.send(a, request, func(response *http.Response) error {
		if response.StatusCode != c.putStatus || response.Header.Get("ETag") == "" {
			return errOtherServer
		}
		return nil
	})
}

func (c *cloud) get(a *attempt, key string, position int64, p []byte) error {
	return getRange(position, p, func(r byteRange) error {
		request := c.newRequest(http.MethodGet, "/"+c.prefix+key)
		request.Header.Set("Range", r.header())
		return c.send(a, request, func(response *http.Response) error {
			if response.Header.Get("ETag") == "" {
				return errOtherServer
			}
			return r.fill(a, response.Header, response.ContentLength, response.Body)
		})
	})
}

func (c *cloud) list(prefix string) func(*attempt) (page, error) {
	marker := ""
	return func(a *attempt) (p page, err error) {
		request := c.newRequest(http.MethodGet, "")
		query := c.provider.listQuery(c.prefix+prefix, marker)
		for name := range query {
			if query.Get(name) == "" {
				query.Del(name)
			}
		}
		request.URL.RawQuery = s3utils.QueryEncode(query)
		err = c.send(a, request, func(response *http.Response) error {
			document, err := io.ReadAll(io.LimitReader(progressReader{a, response.Body}, maxPageBytes))
			if err != nil {
				return err
			}
			objects, next, err := c.provider.decodePage(document)
			if err != nil {
				return fmt.Errorf("%w: %w", errOtherServer, err)
			}
			for _, o := range objects {
				key, ours := strings.CutPrefix(o.Key, c.prefix)
				if ours && ValidKey(key) && strings.HasPrefix(key, prefix) {
					p.objects = append(p.objects, Info{Key: key, Size: o.Size, Modified: o.Modified})
				}
			}
			p.more, marker = next != "", next
			return nil
		})
		return p, err
	}
}

func (c *cloud) deleteLimit() int { return 1 }

func (c *cloud) delete(a *attempt, keys []string) error {
	send := func(header http.Header) error {
		request := c.newRequest(http.MethodDelete, "/"+c.prefix+keys[0])
		request.Header = header
		return c.send(a, request, func(response *http.Response) error {
			if response.StatusCode != c.deleteStatus {
				return errOtherServer
			}
			return nil
		})
	}
	err := send(http.Header{})
	if errors.Is(err, errHasSnapshots) { // only then, since not every kind of account has snapshots
		err = send(http.Header{"X-Ms-Delete-Snapshots": {"include"}})
	}
	if errors.Is(err, ErrNotFound) {
		return nil
	}
	return err
}
