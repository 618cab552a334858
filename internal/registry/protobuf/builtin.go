package protobuf

import (
	_ "embed"
	"fmt"
	"strings"
	"sync"

	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/apipb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/fieldmaskpb"
	"google.golang.org/protobuf/types/known/sourcecontextpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"
	"google.golang.org/protobuf/types/known/typepb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"ottla/internal/registry/schema"
)

//go:embed builtin.txt
var builtinDeclarations string

// builtins are the files that clients import without uploading them. All schemas share them.
var builtins = sync.OnceValue(func() *symbols {
	l := &linker{budget: parseBudget, Strictness: schema.Strictness{Strict: true}}
	l.symbols = newSymbols(func() *symbols { return l.symbols })
	add := func(f *file, err error) {
		if err != nil {
			panic(fmt.Sprintf("a built-in .proto file is invalid: %v", err))
		}
		l.files[f.path] = f
	}
	for _, d := range []protoreflect.FileDescriptor{
		descriptorpb.File_google_protobuf_descriptor_proto,
		anypb.File_google_protobuf_any_proto,
		sourcecontextpb.File_google_protobuf_source_context_proto,
		typepb.File_google_protobuf_type_proto,
		apipb.File_google_protobuf_api_proto,
		durationpb.File_google_protobuf_duration_proto,
		emptypb.File_google_protobuf_empty_proto,
		fieldmaskpb.File_google_protobuf_field_mask_proto,
		structpb.File_google_protobuf_struct_proto,
		timestamppb.File_google_protobuf_timestamp_proto,
		wrapperspb.File_google_protobuf_wrappers_proto,
	} {
		f, err := fromDescriptor(protodesc.ToFileDescriptorProto(d))
		if err == nil {
			err = l.link(d.Path(), f, nil)
		}
		add(f, err)
	}
	for _, part := range strings.Split(builtinDeclarations, "\n== ")[1:] {
		path, body, _ := strings.Cut(part, "\n")
		pkg := strings.ReplaceAll(path[:strings.LastIndexByte(path, '/')], "/", ".")
		add(l.load(path, `syntax = "proto3"; package `+pkg+";"+body))
	}
	// The Python and JavaScript clients have compiled their copy under this path.
	l.files["confluent/types/decimal.proto"] = l.files["confluent/type/decimal.proto"]
	return l.symbols
})
