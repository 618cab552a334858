package bucket

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/minio/minio-go/v7/pkg/signer"
)

// Signer signs requests to an AWS service other than S3 with the credentials of an s3:// store.
type Signer struct {
	service, region string
	credentials     *credentialSource
}

// NewSigner does no I/O. An empty region stands for the store's.
func NewSigner(c Config, service, region string) (*Signer, error) {
	const timeout = 30 * time.Second
	u, err := parseURL(c.URL)
	if err != nil || u.Scheme != "s3" {
		return nil, errors.New("ottla.storage.url must be s3://BUCKET/PREFIX")
	}
	address, err := c.s3Address(u.Host)
	if err != nil {
		return nil, err
	}
	source, err := newCredentialSource(c, address.region, newTransport(c, timeout), timeout)
	if err != nil {
		return nil, err
	}
	return &Signer{service, cmp.Or(region, address.region), source}, nil
}

// Sign adds the headers of SigV4 to a request with the given body.
func (s *Signer) Sign(req *http.Request, body []byte) error {
	if err := s.credentials.refresh(req.Context()); err != nil {
		return err
	}
	keys := s.credentials.current.Load()
	signed := req.Clone(req.Context())
	signed.Header.Set("X-Amz-Content-Sha256", fmt.Sprintf("%x", sha256.Sum256(body)))
	// minio-go escapes the path once, as S3 wants. The other services escape what they receive a second time.
	signed.URL.Path = req.URL.EscapedPath()
	signed = signer.SignV4WithServiceType(*signed,
		keys.AccessKeyID, keys.SecretAccessKey, keys.SessionToken, s.region, s.service)
	req.Header, req.URL.RawQuery = signed.Header, signed.URL.RawQuery
	return nil
}
