package bucket

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"net"
	"net/url"
	"path"
	"strings"
	"time"

	"ottla/log/vfs"
)

// Config describes a store. Its first eight fields are the ottla.storage.* settings of the same names,
// and errors name those settings.
type Config struct {
	URL         string // file:///DIR or s3://BUCKET/PREFIX
	Endpoint    string // http://HOST[:PORT] or https://HOST[:PORT]; empty for Amazon S3
	Region      string // default: us-east-1, or the region in an Amazon endpoint
	Credentials string // static (the default), environment or instance
	AccessKey   string
	SecretKey   string
	Addressing  string // auto (the default), path or virtual
	KMSKey      string

	// FS holds a directory store. The default is the operating system's.
	FS vfs.FS
	// TableFileMode, if set, is the mode of the new files below tables/ in a directory, which other programs read.
	TableFileMode fs.FileMode
	// InUse, if set, reports whether the cluster's store is known to be here. A directory store that is
	// missing or empty is then an error, instead of a new store.
	InUse func() bool
	// Dial, if set, opens every connection, also those for credentials, and no HTTP proxy is used.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// StallTimeout is how long a request may make no progress. The default is 30 seconds.
	StallTimeout time.Duration
	// Metrics, if set, counts the requests and remembers failures.
	Metrics *Metrics
}

// String returns the URL if it is valid, so that printing a Config shows no secret.
func (c Config) String() string {
	if _, err := parseURL(c.URL); err != nil {
		return "an invalid ottla.storage.url"
	}
	return c.URL
}

// DirectoryURL returns the URL of a store in dir, which is an absolute path.
func DirectoryURL(dir string) string { return (&url.URL{Scheme: "file", Path: dir}).String() }

// Open checks the configuration and returns its bucket. It does no I/O, and the bucket needs no closing.
func Open(c Config) (Bucket, error) {
	u, err := parseURL(c.URL)
	if err != nil {
		return nil, err
	}
	if u.Scheme != "s3" && (c.KMSKey != "" || cmp.Or(c.Addressing, "auto") != "auto") {
		return nil, errors.New("ottla.storage.kms.key and ottla.storage.addressing apply only to s3:// stores: " +
			"remove them")
	}
	s := &store{url: c.URL, stallTimeout: cmp.Or(c.StallTimeout, 30*time.Second), metrics: c.Metrics}
	if s.metrics == nil {
		s.metrics = NewMetrics(nil)
	}
	if u.Scheme == "file" {
		s.backend, err = newDirectory(c, path.Clean(u.Path))
	} else if c.TableFileMode != 0 {
		err = errors.New("ottla.storage.url is a bucket, so ottla.iceberg.file.mode would have no effect: remove it")
	} else {
		s.backend, err = newS3(c, u.Host, strings.Trim(u.Path, "/"), s.stallTimeout)
	}
	if err != nil {
		return nil, err
	}
	return s, nil
}

// parseURL never quotes the URL in its errors, because a wrong one may hold a secret.
func parseURL(text string) (*url.URL, error) {
	const forms = "use file:///DIR or s3://BUCKET/PREFIX"
	u, err := url.Parse(text)
	switch {
	case strings.HasPrefix(strings.ToLower(text), "s3:") && strings.Contains(text, "@"), err == nil && u.User != nil:
		return nil, errors.New("ottla.storage.url must not contain credentials: " +
			"set ottla.storage.access.key and ottla.storage.secret.key")
	case err != nil:
		return nil, errors.New("ottla.storage.url is not a URL: " + forms)
	case u.Scheme == "http" || u.Scheme == "https":
		return nil, errors.New("ottla.storage.url is an HTTP address: put the server's address in " +
			"ottla.storage.endpoint, and use s3://BUCKET/PREFIX here")
	case u.Scheme != "file" && u.Scheme != "s3":
		return nil, errors.New("ottla.storage.url has no supported scheme: " + forms)
	case strings.ContainsAny(text, "?#"):
		return nil, errors.New("ottla.storage.url must not have a query or a fragment: " +
			"options are settings of their own, such as ottla.storage.region")
	case u.Scheme == "file" && (u.Host != "" || !path.IsAbs(u.Path) || path.Clean(u.Path) == "/"):
		return nil, errors.New("ottla.storage.url needs three slashes and a directory's absolute path: file:///DIR")
	case u.Scheme == "s3" && (u.Host == "" || strings.Contains(u.Host, ":")):
		return nil, errors.New("ottla.storage.url must begin with the bucket's name, as in s3://BUCKET/PREFIX; " +
			"the server's address belongs in ottla.storage.endpoint")
	}
	return u, nil
}
