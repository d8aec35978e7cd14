// Package protofile compiles a Protobuf schema and converts its messages to plain JSON.
package protofile

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"text/scanner"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
)

// File is a compiled schema. It is safe for concurrent use.
type File struct {
	root  protoreflect.FileDescriptor
	files *protoregistry.Files // root and all that it imports
}

// rootPath names the schema itself, to which the registry gives no file name.
const rootPath = "(schema)"

// Compile compiles a schema. imports holds the schemas that it imports, by path. Each is source text or
// a FileDescriptorProto in base64.
func Compile(ctx context.Context, text string, imports map[string]string) (*File, error) {
	resolve := func(path string) (protocompile.SearchResult, error) {
		if standard, ok := standardFile(path); ok {
			return standard, nil
		}
		source, isReference := imports[path]
		switch {
		case path == rootPath:
			source = text
		case !isReference:
			// The file may be empty, which suffices if it only defines options.
			source = builtIn(path)
		}
		file, err := parse(path, source)
		return protocompile.SearchResult{Proto: file}, err
	}
	compiler := protocompile.Compiler{Resolver: protocompile.ResolverFunc(resolve), MaxParallelism: 1}
	compiled, err := compiler.Compile(ctx, rootPath)
	if err != nil {
		return nil, err
	}
	f := &File{files: new(protoregistry.Files)}
	f.root, err = f.register(compiled[0])
	if err != nil {
		return nil, err
	}
	return f, nil
}

// standardFile finds a file that comes with protoc, such as google/protobuf/timestamp.proto.
func standardFile(path string) (result protocompile.SearchResult, ok bool) {
	nothing := protocompile.ResolverFunc(func(string) (protocompile.SearchResult, error) {
		return protocompile.SearchResult{}, protoregistry.NotFound
	})
	result, err := protocompile.WithStandardImports(nothing).FindFileByPath(path)
	return result, err == nil
}

// register rebuilds a file and its imports with the runtime's descriptors. Those are validated, which the
// compiler omits for a file without source, and they find fields faster.
func (f *File) register(file protoreflect.FileDescriptor) (protoreflect.FileDescriptor, error) {
	if known, err := f.files.FindFileByPath(file.Path()); err == nil {
		return known, nil
	}
	for i := range file.Imports().Len() {
		if _, err := f.register(file.Imports().Get(i).FileDescriptor); err != nil {
			return nil, err
		}
	}
	rebuilt, err := protodesc.NewFile(protodesc.ToFileDescriptorProto(file), f.files)
	if err != nil {
		return nil, err
	}
	return rebuilt, f.files.RegisterFile(rebuilt)
}

func parse(path, source string) (*descriptorpb.FileDescriptorProto, error) {
	serialized, err := base64.StdEncoding.DecodeString(source)
	if err != nil { // source text has spaces and semicolons
		return parseText(path, source)
	}
	file := new(descriptorpb.FileDescriptorProto)
	options := proto.UnmarshalOptions{RecursionLimit: maxSchemaDepth}
	if options.Unmarshal(serialized, file) != nil {
		return nil, errors.New(path + " is neither Protobuf source nor a file descriptor")
	}
	file.Name = &path
	setJSONNames(file.MessageType)
	return file, nil
}

// setJSONNames names all fields for the compiler, which takes missing JSON names for equal ones. The
// descriptors in generated code have none.
func setJSONNames(messages []*descriptorpb.DescriptorProto) {
	for _, message := range messages {
		for _, field := range message.Field {
			field.JsonName = field.Name
		}
		setJSONNames(message.NestedType)
	}
}

func parseText(path, source string) (*descriptorpb.FileDescriptorProto, error) {
	if err := checkSource(path, source); err != nil {
		return nil, err
	}
	handler := reporter.NewHandler(nil)
	tree, err := parser.Parse(path, strings.NewReader(source), handler)
	if err != nil {
		return nil, err
	}
	result, err := parser.ResultFromAST(tree, false, handler)
	if err != nil {
		return nil, err
	}
	file := result.FileDescriptorProto()
	dropCustomOptions(file.ProtoReflect())
	for _, message := range file.MessageType {
		normalize(message)
	}
	return file, nil
}

// The parser needs up to a kilobyte per token, and more for nested ones.
const (
	maxTokens      = 250_000
	maxSchemaDepth = 64
)

func checkSource(path, source string) error {
	var s scanner.Scanner
	s.Init(strings.NewReader(source))
	s.Mode = scanner.GoTokens &^ scanner.ScanRawStrings
	s.Error = func(*scanner.Scanner, string) {} // the parser reports bad syntax
	depth := 0
	for range maxTokens {
		switch s.Scan() {
		case scanner.EOF:
			return nil
		case '{', '<', '[':
			depth++
		case '}', '>', ']':
			depth = max(depth-1, 0)
		}
		if depth > maxSchemaDepth {
			return fmt.Errorf("%s is nested more than %d levels deep", path, maxSchemaDepth)
		}
	}
	return fmt.Errorf("%s has more than %d tokens", path, maxTokens)
}

type option = descriptorpb.UninterpretedOption

// dropCustomOptions removes the options in parentheses from a part of a file descriptor. They do not
// affect the data, and their definitions are often not in the registry.
func dropCustomOptions(part protoreflect.Message) {
	isCustom := func(o *option) bool {
		return slices.ContainsFunc(o.Name, (*descriptorpb.UninterpretedOption_NamePart).GetIsExtension)
	}
	for field, value := range part.Range {
		if field.Message() == nil {
			continue
		}
		switch {
		case field.Name() == "uninterpreted_option":
			list, kept := value.List(), 0
			for i := range list.Len() {
				if !isCustom(list.Get(i).Message().Interface().(*option)) {
					list.Set(kept, list.Get(i))
					kept++
				}
			}
			list.Truncate(kept)
		case field.IsList():
			for i := range value.List().Len() {
				dropCustomOptions(value.List().Get(i).Message())
			}
		default:
			dropCustomOptions(value.Message())
		}
	}
}

// normalize makes a parsed message agree with Confluent's reading of source text.
func normalize(message *descriptorpb.DescriptorProto) {
	// Message indexes count the messages that are written out, but not those that a map field implies.
	var written, implied []*descriptorpb.DescriptorProto
	for _, nested := range message.NestedType {
		if nested.GetOptions().GetMapEntry() {
			implied = append(implied, nested)
		} else {
			written = append(written, nested)
			normalize(nested)
		}
	}
	message.NestedType = append(written, implied...)

	// The registry may print a map as its entry type, with an option that the compiler forbids.
	options := message.GetOptions().GetUninterpretedOption()
	i := slices.IndexFunc(options, func(o *option) bool { return o.Name[0].GetNamePart() == "map_entry" })
	if i >= 0 {
		message.Options.MapEntry = new(options[i].GetIdentifierValue() == "true")
		message.Options.UninterpretedOption = slices.Delete(options, i, i+1)
	}
}
