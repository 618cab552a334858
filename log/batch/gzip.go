package batch

import (
	"bytes"
	"errors"
	"hash/crc32"
	"io"
	"sync"

	"github.com/klauspost/compress/flate"
)

// Gzip data is one or more members (RFC 1952), numbers little-endian:
//
//	magic, method  3   0x1f 0x8b 8
//	flags          1   which optional fields follow
//	time, hints    6
//	optional       …   extra field, file name, comment, header checksum
//	deflate data   …
//	trailer        8   CRC-32 and length of the decompressed bytes
//
// Members are parsed here because Kafka reads them with Java's GZIPInputStream, which accepts more
// than Go's gzip package: reserved flags, names of any length, and any bytes after the last member
// that are not a valid header.
const (
	gzipMagic       = "\x1f\x8b\x08"
	gzipFixedHeader = 10
	gzipTrailer     = 8

	gzipHeaderCRC = 1 << 1
	gzipExtra     = 1 << 2
	gzipName      = 1 << 3
	gzipComment   = 1 << 4
)

var (
	errGzipHeader  = errors.New("header is malformed")
	errGzipTrailer = errors.New("checksum or length in the trailer is wrong")
)

// gzipSource decompresses the members of a batch one after the other.
type gzipSource struct {
	member    []byte       // from the current member's deflate data on; nil after the last member
	unread    bytes.Reader // the part of member that the decompressor has not consumed
	flate     io.Reader
	crc, size uint32 // of the current member's output so far
}

var gzipSources = sync.Pool{New: func() any { return &gzipSource{flate: flate.NewReader(bytes.NewReader(nil))} }}

func openGzip(src []byte) (source, error) {
	data, ok := skipGzipHeader(src)
	if !ok {
		return nil, errInflate(Gzip, errGzipHeader)
	}
	s := gzipSources.Get().(*gzipSource)
	if err := s.begin(data); err != nil {
		s.release()
		return nil, errInflate(Gzip, err)
	}
	return s, nil
}

func (s *gzipSource) begin(data []byte) error {
	s.member, s.crc, s.size = data, 0, 0
	s.unread.Reset(data)
	return s.flate.(flate.Resetter).Reset(&s.unread, nil)
}

func (s *gzipSource) Read(p []byte) (int, error) {
	for s.member != nil {
		n, err := s.flate.Read(p)
		s.crc, s.size = crc32.Update(s.crc, crc32.IEEETable, p[:n]), s.size+uint32(n)
		if err == io.EOF {
			err = s.nextMember()
		}
		if err != nil {
			return n, errInflate(Gzip, err)
		}
		if n > 0 || len(p) == 0 {
			return n, nil
		}
	}
	return 0, io.EOF
}

// nextMember checks the trailer of the member whose data has ended and begins the next, if any.
func (s *gzipSource) nextMember() error {
	rest := s.member[len(s.member)-s.unread.Len():]
	if len(rest) < gzipTrailer || le.Uint32(rest) != s.crc || le.Uint32(rest[4:]) != s.size {
		return errGzipTrailer
	}
	if data, ok := skipGzipHeader(rest[gzipTrailer:]); ok {
		return s.begin(data)
	}
	s.member = nil
	return nil
}

func (s *gzipSource) release() {
	s.member = nil
	s.unread.Reset(nil)
	gzipSources.Put(s)
}

// skipGzipHeader returns what follows the member header at the start of src, if there is one.
func skipGzipHeader(src []byte) (data []byte, ok bool) {
	if len(src) < gzipFixedHeader || string(src[:len(gzipMagic)]) != gzipMagic {
		return nil, false
	}
	flags, data := src[3], src[gzipFixedHeader:]
	if flags&gzipExtra != 0 {
		if len(data) < 2 || len(data)-2 < int(le.Uint16(data)) {
			return nil, false
		}
		data = data[2+int(le.Uint16(data)):]
	}
	for _, text := range [...]byte{gzipName, gzipComment} {
		if flags&text != 0 {
			if _, data, ok = bytes.Cut(data, []byte{0}); !ok {
				return nil, false
			}
		}
	}
	if flags&gzipHeaderCRC != 0 {
		if len(data) < 2 || le.Uint16(data) != uint16(crc32.ChecksumIEEE(src[:len(src)-len(data)])) {
			return nil, false
		}
		data = data[2:]
	}
	return data, true
}

func inflateGzip(dst, src []byte, limit int) ([]byte, error) {
	s, err := openGzip(src)
	if err != nil {
		return nil, err
	}
	defer s.release()
	start, most := len(dst), limit+1 // one byte more shows that the limit is exceeded
	for {
		if len(dst) == cap(dst) {
			dst = grow(dst, start, max(leastInflate, 2*len(src)), most)
		}
		n, err := s.Read(dst[len(dst):min(cap(dst), start+most)])
		dst = dst[:len(dst)+n]
		switch {
		case len(dst)-start > limit:
			return nil, errTooLarge(limit)
		case err == io.EOF:
			return dst, nil
		case err != nil:
			return nil, err
		}
	}
}
