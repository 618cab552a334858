package seaweed

import (
	"archive/zip"
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"testing/fstest"

	"github.com/minio/minio-go/v7/pkg/signer"
)

func startMinIO(t testing.TB) *Server {
	s := newServer(t, MinIO)
	env := []string{
		"MINIO_ROOT_USER=" + AccessKey, "MINIO_ROOT_PASSWORD=" + SecretKey,
		"MINIO_UPDATE=off", "MINIO_CALLHOME_ENABLE=off", "MINIO_BROWSER=off",
	}
	command := []string{"minio", "server", "--quiet", "--address", s.Address, "data"}
	s.run(t, command, env, func(ctx context.Context) error {
		if err := s.createBucket(ctx); err != nil {
			return err
		}
		return s.addMinIOReader(ctx)
	})
	return s
}

// addMinIOReader imports the user of ReaderAccessKey, because the call that adds a user needs MinIO's own encryption.
func (s *Server) addMinIOReader(ctx context.Context) error {
	file := func(name, value string) *fstest.MapFile {
		return &fstest.MapFile{Data: fmt.Appendf(nil, "{%q: %s}", name, value)}
	}
	var archive bytes.Buffer
	w := zip.NewWriter(&archive)
	err := w.AddFS(fstest.MapFS{
		"iam-assets/policies.json": file("reader", `{"Version": "2012-10-17", "Statement": [
			{"Effect": "Allow", "Action": ["s3:GetObject", "s3:ListBucket"], "Resource": ["arn:aws:s3:::*"]}]}`),
		"iam-assets/users.json":         file(ReaderAccessKey, `{"secretKey": "`+SecretKey+`", "status": "enabled"}`),
		"iam-assets/user_mappings.json": file(ReaderAccessKey, `{"version": 1, "policy": "reader"}`),
	})
	if err := errors.Join(err, w.Close()); err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPut, s.Endpoint+"/minio/admin/v3/import-iam", &archive)
	if err != nil {
		return err
	}
	request.Header.Set("X-Amz-Content-Sha256", fmt.Sprintf("%x", sha256.Sum256(archive.Bytes())))
	return send(signer.SignV4(*request, AccessKey, SecretKey, "", Region))
}
