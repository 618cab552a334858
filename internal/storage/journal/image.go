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

// ErrWrongSecret says that the metadata's secrets were encrypted under another cluster secret.
var ErrWrongSecret = errors.New("the secret is not the one that the cluster had")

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
		return nil, ErrWrongSecret
	}
	return applyRecords(m.Image, m.Image.Offset(), &decoder{key: "the secret part of the metadata", b: plain})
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
	var e encoder
	for list := range record.Split(records, listBytes) {
		e.bytes(record.Encode(list))
	}
	return e.b
}

func applyRecords(img *image.Image, at protocol.Offset, d *decoder) (_ *image.Image, err error) {
	defer func() {
		if misfit := recover(); misfit != nil { // the image trusts its records
			err = fmt.Errorf("%s is %w: %v", d.key, ErrCorrupt, misfit)
		}
	}()
	for d.more() {
		img, _, err = img.ApplyList(at, 0, d.bytes())
		switch {
		case errors.Is(err, record.ErrNewer):
			return nil, fmt.Errorf("%s was %w", d.key, ErrNewer)
		case err != nil:
			return nil, fmt.Errorf("%s is %w: %w", d.key, ErrCorrupt, err)
		}
	}
	return img, nil
}

// imageWriter encodes images. It derives its key once, when it first meets a secret record.
type imageWriter struct {
	secret   string
	security Security
	salt     []byte
	aead     cipher.AEAD
}

// encode also returns the number of secret records that it has left out, for want of a cluster secret.
func (w *imageWriter) encode(key string, img *image.Image) (object []byte, omitted int, err error) {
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
	e := newObject(key)
	begin := len(e.b)
	e.ints(time.Now().UnixMilli(), int64(len(secrets)))
	e.flag(w.security.Authorizer)
	e.flag(w.security.Listeners)
	e.bytes(public)
	if len(secrets) == 0 || w.secret == "" {
		return e.finish(), len(secrets), nil
	}
	if w.aead == nil {
		w.salt = make([]byte, saltSize)
		rand.Read(w.salt) // never fails
		if w.aead, err = newCipher(w.secret, w.salt); err != nil {
			return nil, 0, err
		}
	}
	sealed := w.aead.Seal(nil, nil, encodeRecords(slices.Values(secrets)), e.b[begin:])
	e.bytes(w.salt)
	e.bytes(sealed)
	return e.finish(), 0, nil
}

func decodeMetadata(id imageID, d *decoder) (*Metadata, error) {
	body := d.b
	m := &Metadata{Generation: id.generation, Written: time.UnixMilli(d.int()),
		Secrets: int(d.int32()), Security: Security{Authorizer: d.flag(), Listeners: d.flag()}}
	public := d.bytes()
	if m.authenticated = body[:len(body)-len(d.b)]; d.more() {
		m.salt, m.sealed = d.bytes(), d.bytes()
	}
	err := d.err()
	if err == nil {
		m.Image, err = applyRecords(image.Empty(), id.offset, &decoder{key: d.key, b: public})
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
