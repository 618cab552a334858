package journal

import (
	"cmp"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/frame"
	"ottla/internal/storage/prefix"
	"ottla/protocol"
	"ottla/protocol/config"
)

const (
	listBytes     = 1 << 20 // of one list of records
	keyIterations = 200_000 // of PBKDF2, because an operator may have chosen the secret
	saltSize      = 16
)

// Security says what protected a cluster besides its metadata. These are static settings of its nodes.
type Security struct {
	Authorizer bool // ACLs were enforced
	Listeners  bool // a listener had TLS or SASL
}

// Metadata is an uploaded image.
type Metadata struct {
	Generation prefix.Generation
	Written    time.Time
	Security   Security
	// Image lacks the secret records: SCRAM credentials, access keys, delegation tokens and passwords.
	Image   *image.Image
	Secrets int // counts the records that are secret

	salt, sealed, authenticated []byte
}

// errWrongSecret says that the metadata's secrets were encrypted under another cluster secret.
var errWrongSecret = errors.New("the secret is not the one that the cluster had")

// Sealed reports whether the store has the secret records. It has none of a cluster without a secret.
func (m *Metadata) Sealed() bool { return len(m.sealed) > 0 }

// Unseal returns the image with its secret records.
func (m *Metadata) Unseal(secret string) (*image.Image, error) {
	aead, err := newCipher(secret, m.salt)
	if err != nil {
		return nil, err
	}
	plain, err := aead.Open(nil, nil, m.sealed, m.authenticated)
	if err != nil {
		return nil, errWrongSecret
	}
	return applyRecords(m.Image, m.Image.Offset(), &frame.Decoder{Key: "the secret part of the metadata", B: plain})
}

func newCipher(secret string, salt []byte) (cipher.AEAD, error) {
	key, err := pbkdf2.Key(sha256.New, strings.TrimSpace(secret), salt, keyIterations, 32)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

func isSecret(r *record.Record) bool {
	if c := r.GetConfig(); c != nil {
		return config.MayBeSecret(config.Scope(c.ResourceType), c.Name)
	}
	if p := r.GetMirrorProperty(); p != nil {
		// A mirror that is restored without its secrets must not fall back to plaintext.
		return p.Name != "security.protocol"
	}
	return r.GetScramCredential() != nil || r.GetDelegationToken() != nil || r.GetAccessKey() != nil
}

func encodeRecords(records iter.Seq[*record.Record]) []byte {
	var e frame.Encoder
	for list := range record.Split(records, listBytes) {
		e.Bytes(record.Encode(list))
	}
	return e.B
}

func applyRecords(img *image.Image, at protocol.Offset, d *frame.Decoder) (_ *image.Image, err error) {
	defer func() {
		if misfit := recover(); misfit != nil { // the image trusts its records
			err = fmt.Errorf("%s is %w: %v", d.Key, ErrCorrupt, misfit)
		}
	}()
	for d.More() {
		img, _, err = img.ApplyList(at, 0, d.Bytes())
		switch {
		case errors.Is(err, record.ErrNewer):
			return nil, fmt.Errorf("%s was %w", d.Key, ErrNewer)
		case err != nil:
			return nil, fmt.Errorf("%s is %w: %w", d.Key, ErrCorrupt, err)
		}
	}
	return img, nil
}

// ImageWriter encodes images. It derives its key once, when it first meets a secret record.
type ImageWriter struct {
	secret   string
	security Security
	salt     []byte
	aead     cipher.AEAD
}

// NewImageWriter returns a writer that encrypts secret records under the cluster secret.
func NewImageWriter(secret string, security Security) *ImageWriter {
	return &ImageWriter{secret: secret, security: security}
}

// Encode also returns the number of secret records that it has left out, for want of a cluster secret.
func (w *ImageWriter) Encode(key string, img *image.Image) (object []byte, omitted int, err error) {
	var secrets []*record.Record
	public := encodeRecords(func(yield func(*record.Record) bool) {
		for r := range img.Snapshot() {
			if isSecret(r) {
				secrets = append(secrets, r)
			} else if !yield(r) {
				return
			}
		}
	})
	e := frame.New(key)
	begin := len(e.B)
	e.Ints(time.Now().UnixMilli(), int64(len(secrets)))
	e.Flag(w.security.Authorizer)
	e.Flag(w.security.Listeners)
	e.Bytes(public)
	if len(secrets) == 0 || w.secret == "" {
		return e.Finish(), len(secrets), nil
	}
	if w.aead == nil {
		w.salt = make([]byte, saltSize)
		rand.Read(w.salt) // never fails
		if w.aead, err = newCipher(w.secret, w.salt); err != nil {
			return nil, 0, err
		}
	}
	sealed := w.aead.Seal(nil, nil, encodeRecords(slices.Values(secrets)), e.B[begin:])
	e.Bytes(w.salt)
	e.Bytes(sealed)
	return e.Finish(), 0, nil
}

// DecodeMetadata reads what an ImageWriter has made of the image at an offset.
func DecodeMetadata(g prefix.Generation, offset protocol.Offset, d *frame.Decoder) (*Metadata, error) {
	return decodeMetadata(imageID{generation: g, offset: offset}, d)
}

func decodeMetadata(id imageID, d *frame.Decoder) (*Metadata, error) {
	body := d.B
	m := &Metadata{Generation: id.generation, Written: time.UnixMilli(d.Int()),
		Secrets: int(d.Int32()), Security: Security{Authorizer: d.Flag(), Listeners: d.Flag()}}
	public := d.Bytes()
	if m.authenticated = body[:len(body)-len(d.B)]; d.More() {
		m.salt, m.sealed = d.Bytes(), d.Bytes()
	}
	err := d.Err()
	if err == nil {
		m.Image, err = applyRecords(image.Empty(), id.offset, &frame.Decoder{Key: d.Key, B: public})
	}
	return m, err
}

type listedImage struct {
	id   imageID
	info bucket.Info
}

// listImages returns the newest image first.
func listImages(ctx context.Context, b bucket.Bucket) (all []listedImage, err error) {
	err = bucket.Each(ctx, b, imagesPrefix, func(info bucket.Info) {
		if id, ok := parseImageKey(info.Key); ok {
			all = append(all, listedImage{id, info})
		}
	})
	if err != nil {
		return nil, err
	}
	slices.SortFunc(all, func(a, b listedImage) int {
		return cmp.Or(cmp.Compare(b.id.generation, a.id.generation), cmp.Compare(b.id.offset, a.id.offset),
			cmp.Compare(b.id.broker, a.id.broker))
	})
	return all, nil
}
