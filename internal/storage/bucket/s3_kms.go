package bucket

import (
	"errors"
	"fmt"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"
)

var errNotEncrypted = errors.New("the store does not confirm that it has encrypted the object with SSE-KMS: " +
	"remove ottla.storage.kms.key, and use the bucket's own encryption")

// newEncryption returns the headers of ottla.storage.kms.key, or nil if it is not set.
func newEncryption(key string) (encrypt.ServerSide, error) {
	if key == "" {
		return nil, nil
	}
	words := strings.Fields(key)
	if len(words) != 1 {
		return nil, errors.New("ottla.storage.kms.key must be the ARN, id or alias of one key")
	}
	return encrypt.NewSSEKMS(words[0], nil)
}

// kmsCause explains a refusal that comes from the key service, and returns nil for any other. The key may also be the
// bucket's default, or the one with which an older object was written.
func (s *s3) kmsCause(e minio.ErrorResponse) error {
	text := oneLine(s.credentials.redact(e.Code + ": " + e.Message))
	aboutKMS := strings.HasPrefix(strings.ToUpper(e.Code), "KMS") ||
		strings.Contains(e.Message, "kms:") || strings.Contains(e.Message, " KMS")
	switch {
	case !aboutKMS:
		return nil
	case busy(e.StatusCode), strings.Contains(e.Code, "Throttling"):
		return transientError{fmt.Errorf("KMS is throttling requests or has failed (%s): "+
			"an S3 Bucket Key spares most requests to it", text)}
	case strings.Contains(e.Code, "AccessDenied"):
		return fmt.Errorf("access denied by KMS: the identity behind %s needs kms:GenerateDataKey and kms:Decrypt "+
			"on the key (%s)", s.credentials.accessKeyName, text)
	}
	return fmt.Errorf("the store cannot use the KMS key (%s): check ottla.storage.kms.key, and that the key is "+
		"enabled and in the bucket's region", text)
}
