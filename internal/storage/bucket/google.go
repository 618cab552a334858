package bucket

import (
	"cmp"
	"encoding/base64"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"time"

	"github.com/minio/minio-go/v7/pkg/signer"
)

// google is the provider for the XML API of Google Cloud Storage.
type google struct {
	*cloud
	hasHMACKey bool // requests are signed as for S3, and carry no token
}

func newGoogle(c Config, name, prefix string) (backend, error) {
	if !regexp.MustCompile(`^[a-z0-9][a-z0-9._-]+[a-z0-9]$`).MatchString(name) {
		return nil, errors.New("ottla.storage.url must begin with a bucket's name of at least 3 lowercase letters, " +
			"digits, dots, hyphens and underscores")
	}
	endpoint, err := parseEndpoint(cmp.Or(c.Endpoint, "https://storage.googleapis.com"))
	if err != nil {
		return nil, err
	}
	g := &google{}
	g.cloud = &cloud{
		provider: g, service: "Google Cloud Storage", endpoint: endpoint, bucket: name, prefix: prefix,
		transport: newTransport(c, c.StallTimeout), putStatus: http.StatusOK, deleteStatus: http.StatusNoContent,
	}
	return g.cloud, g.chooseCredentials(c)
}

// putHeader uses MD5 with an HMAC key, because Google's own headers do not mix with those of an S3 signature.
func (g *google) putHeader(body io.ReaderAt, size int64) (http.Header, error) {
	sum, err := checksumOf(body, size, g.hasHMACKey)
	checksum := base64.StdEncoding.EncodeToString(sum)
	if g.hasHMACKey {
		return http.Header{"Content-Md5": {checksum}}, err
	}
	return http.Header{"X-Goog-Hash": {"crc32c=" + checksum}}, err
}

func (g *google) authorize(request *http.Request, keys *lease) {
	if g.hasHMACKey {
		request.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
		request.Header = signer.SignV4(*request, keys.AccessKeyID, keys.SecretAccessKey, "", "auto").Header
	} else {
		request.Header.Set("Authorization", "Bearer "+keys.SessionToken)
	}
}

func (g *google) listQuery(prefix, marker string) url.Values {
	return url.Values{
		"list-type": {"2"}, "prefix": {prefix}, "continuation-token": {marker}, "max-keys": {strconv.Itoa(maxPageKeys)},
	}
}

func (g *google) decodePage(document []byte) (objects []Info, marker string, _ error) {
	var result struct {
		XMLName  xml.Name `xml:"ListBucketResult"`
		Contents []struct {
			Key      string
			Size     int64
			Modified time.Time `xml:"LastModified"`
		}
		IsTruncated           bool
		NextContinuationToken string
	}
	if err := xml.Unmarshal(document, &result); err != nil {
		return nil, "", err
	}
	if result.IsTruncated && result.NextContinuationToken == "" {
		return nil, "", errors.New("a truncated list has no continuation token")
	}
	for _, o := range result.Contents {
		objects = append(objects, Info(o))
	}
	return objects, result.NextContinuationToken, nil
}

func (g *google) cause(e cloudRefusal) error {
	keys := g.credentials
	switch e.Code {
	case "NoSuchKey":
		return ErrNotFound
	case "NoSuchBucket":
		return fmt.Errorf("bucket %s does not exist at %s: create it, or correct ottla.storage.url",
			g.bucket, g.endpoint)
	case "InvalidAccessKeyId", "InvalidSecurity":
		return fmt.Errorf("%s does not know the access key: check %s", g.endpoint, keys.accessKeyName)
	case "SignatureDoesNotMatch":
		return fmt.Errorf("the secret key does not match the access key: check %s", keys.secretKeyName)
	case "AccessDenied":
		return fmt.Errorf("access denied: the identity behind %s needs roles/storage.objectUser on bucket %s (%s)",
			keys.accessKeyName, g.bucket, e.text)
	case "BadDigest", "CrcMismatch", "IncompleteBody", "RequestTimeout":
		return errNotIntact(g.endpoint, e.Code)
	}
	return nil
}
