package protobuf

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	compiled "github.com/bufbuild/protocompile/linker"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"ottla/internal/registry/typed"
	"ottla/internal/registry/typed/typedtest"
)

// randomPayload writes fields in any order and any number of times, both packed and not.
func randomPayload(random *rand.Rand, s *parsed, m *message, depth int) (b []byte) {
	fields := append([]*field(nil), m.required...)
	for range random.IntN(1 + max(0, 24-6*depth)) {
		number := []int64{1, 2, 100, 200, random.Int64N(8), random.Int64N(16), random.Int64N(16)}[random.IntN(7)]
		if f := s.fieldByNumber(m, number); f != nil {
			fields = append(fields, f)
		}
	}
	for _, f := range fields {
		w := wireValue{wireType: f.wireType(), number: []uint64{0, 1, 2, 1 << 63, random.Uint64()}[random.IntN(5)]}
		switch w.bytes = []byte([]string{"", "a", "é\n"}[random.IntN(3)]); {
		case m.name == "Timestamp":
			w.number %= 1e9
		case takesNull(f):
			w.bytes = []byte("\x20\x01")
		case f.message != nil:
			w.bytes = randomPayload(random, s, f.message, depth+1)
		case f.isPackable() && random.IntN(2) == 0:
			w = wireValue{wireType: protowire.BytesType, bytes: bytes.Repeat(appendValue(nil, f, w), random.IntN(4))}
		}
		b = appendField(b, f, w)
	}
	return b
}

// oracle prints the library's messages as typedtest prints rows.
type oracle struct {
	*parsed
	root protoreflect.FullName
}

func (o oracle) message(m protoreflect.Message) string {
	fields := map[protoreflect.FieldNumber]protoreflect.FieldDescriptor{}
	for f := range m.Range {
		fields[f.Number()] = f
	}
	for i := range m.Descriptor().Fields().Len() {
		if f := m.Descriptor().Fields().Get(i); !f.HasPresence() {
			fields[f.Number()] = f
		}
	}
	var parts []string
	for _, f := range fields {
		name := string(f.Name())
		if f.IsExtension() {
			name = "depot_" + name
		}
		parts = append(parts, name+":"+o.field(f, m.Get(f)))
	}
	if m.Descriptor().Name() == "Parcel" && fields[100] == nil {
		parts = append(parts, "depot_codes:[]")
	}
	return typedtest.Braces(parts)
}

func (o oracle) field(f protoreflect.FieldDescriptor, v protoreflect.Value) string {
	var parts []string
	switch {
	case f.IsMap():
		for key, item := range v.Map().Range {
			parts = append(parts, o.single(f.MapKey(), key.Value())+":"+o.single(f.MapValue(), item))
		}
		return typedtest.Braces(parts)
	case f.IsList():
		for i := range v.List().Len() {
			parts = append(parts, o.single(f, v.List().Get(i)))
		}
		return fmt.Sprint(parts)
	}
	return o.single(f, v)
}

func (o oracle) single(f protoreflect.FieldDescriptor, v protoreflect.Value) string {
	switch x := v.Interface().(type) {
	case string:
		return "'" + x + "'"
	case []byte:
		return fmt.Sprintf("0x%x", x)
	case float32:
		return fmt.Sprint(float64(x))
	case protoreflect.EnumNumber:
		if constant := f.Enum().Values().ByNumber(x); constant != nil {
			return fmt.Sprintf("'%s'", constant.Name())
		}
		return fmt.Sprintf("'%d'", x)
	case protoreflect.Message:
		return o.nested(x)
	}
	return v.String()
}

func (o oracle) nested(m protoreflect.Message) string {
	integer := func(i int) int64 { return m.Get(m.Descriptor().Fields().Get(i)).Int() }
	switch name := m.Descriptor().FullName(); name {
	case "google.protobuf.Timestamp":
		return time.Unix(integer(0), integer(1)).UTC().Truncate(time.Microsecond).Format(time.RFC3339Nano)
	case "google.protobuf.Int64Value":
		return fmt.Sprint(integer(0))
	case o.root, "google.protobuf.Any", "google.protobuf.Value":
		d := decoder{symbols: o.symbols, budget: new(budget(recordBudget))}
		err := d.message(o.messageAt(string(name)), must(proto.Marshal(m.Interface())), 0)
		return "'" + string(must(d.out, err)) + "'"
	}
	return o.message(m)
}

func TestRowsAgreeWithTheProtobufLibraryAndWithDecode(t *testing.T) {
	random, arena := rand.New(rand.NewPCG(1, 2)), new(typed.Arena)
	for _, name := range examples {
		s, file := parse(t, read(name), common()).(*parsed), compile(t, read(name))
		r, library := readerOf(s), proto.UnmarshalOptions{Resolver: compiled.ResolverFromFile(file)}
		for range 1000 {
			payload := randomPayload(random, s, s.root.top.messages[0], 0)
			theirs := dynamicpb.NewMessage(file.Messages().Get(0))
			if err := library.Unmarshal(payload, theirs); err != nil {
				t.Fatal(err)
			}
			arena.Reset()
			got := typedtest.Value(r.Type(), must(r.Read(payload, arena)))
			want := oracle{s, theirs.Descriptor().FullName()}.message(theirs)
			decoded := typedtest.Read(r, must(s.Encode(must(s.Decode(payload, nil)), nil)))
			if got != want || got != decoded {
				t.Fatalf("%s %x:\n%s\nthe library has\n%s\nand Decode\n%s", name, payload, got, want, decoded)
			}
		}
	}
}

func FuzzTyped(f *testing.F) {
	readers := map[*parsed]typed.Reader{}
	for _, name := range examples {
		s := parse(f, read(name), common()).(*parsed)
		readers[s] = readerOf(s)
		for _, document := range records[name] {
			f.Add(must(s.Encode([]byte(document), nil)))
		}
	}
	f.Fuzz(func(t *testing.T, payload []byte) {
		for s, r := range readers {
			own := bytes.Clone(payload)
			got := typedtest.Read(r, own)
			if !bytes.Equal(own, payload) {
				t.Fatal("Read has changed the payload")
			}
			if got[0] != '{' || strings.HasPrefix(got, "{_raw:") {
				continue
			}
			if want := typedtest.Read(r, must(s.Encode(must(s.Decode(payload, nil)), nil))); got != want {
				t.Errorf("%s, but after Decode %s", got, want)
			}
		}
	})
}
