package format

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/linker"
	"github.com/bufbuild/protocompile/options"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
)

// protoCompiler runs the steps of protocompile for one schema and its imports. The library's own
// Compiler leaves no place between the steps for the repairs of protobuf_lenient.go.
type protoCompiler struct {
	texts map[string]string // by file name
	// files has nil for a file whose imports are being compiled.
	files   map[string]linker.File
	symbols linker.Symbols
}

// compileProto compiles texts[protoRoot].
func compileProto(ctx context.Context, texts map[string]string) (_ linker.File, err error) {
	defer func() {
		if p := recover(); p != nil { // the library's Compiler does not trust the steps either
			err = fmt.Errorf("the file cannot be compiled: %v", p)
		}
	}()
	c := protoCompiler{texts: texts, files: map[string]linker.File{}}
	return c.file(ctx, protoRoot)
}

func (c *protoCompiler) file(ctx context.Context, name string) (linker.File, error) {
	file, begun := c.files[name]
	switch {
	case file != nil:
		return file, nil
	case begun:
		return nil, fmt.Errorf("the imports of %q form a cycle", name)
	case ctx.Err() != nil:
		return nil, ctx.Err()
	}
	c.files[name] = nil
	text, ok := c.texts[name]
	if !ok {
		text, ok = builtinProto(name)
	}
	var err error
	if ok {
		file, err = c.compile(ctx, name, text)
	} else {
		file, err = standardProto(name)
	}
	c.files[name] = file
	return file, err
}

// standardProto returns a file of google/protobuf.
func standardProto(name string) (linker.File, error) {
	found, err := protocompile.WithStandardImports(protocompile.CompositeResolver{}).FindFileByPath(name)
	if err != nil {
		return nil, fmt.Errorf("import %q is not among the references", name)
	}
	return linker.NewFileRecursive(found.Desc)
}

func (c *protoCompiler) compile(ctx context.Context, name, text string) (linker.File, error) {
	parsed, err := parseProtoFile(name, text)
	if isFatal(err) {
		return nil, err
	}
	imports, err := c.imports(ctx, parsed)
	if err != nil {
		return nil, err
	}
	dropUnsoundRanges(parsed.FileDescriptorProto())
	entries := takeMapEntryOptions(parsed.FileDescriptorProto())
	file, err := linker.Link(parsed, imports, &c.symbols, tolerantHandler())
	if isFatal(err) {
		return nil, err
	}
	if _, err := options.InterpretOptionsLenient(file); err != nil {
		return nil, err
	}
	if err := file.ValidateOptions(tolerantHandler(), &c.symbols); isFatal(err) {
		return nil, err
	}
	mendLinked(file, entries)
	file.FileDescriptorProto().SourceCodeInfo = nil
	file.RemoveAST()
	return file, nil
}

// isFatal is false for the error by which a step says that it has only tolerated complaints.
func isFatal(err error) bool { return err != nil && !errors.Is(err, reporter.ErrInvalidSource) }

func parseProtoFile(name, text string) (parser.Result, error) {
	if file := serializedProto(text); file != nil {
		file.Name = &name
		return parser.ResultWithoutAST(file), prepare(file.ProtoReflect(), len(file.GetPackage()))
	}
	parsed, err := parseProtoText(name, text)
	if isFatal(err) {
		return parseOddPackages(name, text, err)
	}
	return parsed, err
}

func parseProtoText(name, text string) (parser.Result, error) {
	if err := checkProtoText(text); err != nil {
		return nil, err
	}
	tree, err := parser.Parse(name, strings.NewReader(text), reporter.NewHandler(nil))
	if err != nil {
		return nil, err
	}
	return parser.ResultFromAST(tree, true, tolerantHandler())
}

func (c *protoCompiler) imports(ctx context.Context, parsed parser.Result) (all linker.Files, _ error) {
	file := parsed.FileDescriptorProto()
	dropRepeatedImports(file)
	for _, name := range file.Dependency {
		imported, err := c.file(ctx, name)
		if err != nil {
			return nil, err
		}
		all = append(all, imported)
	}
	if !lacksMetaImport(file, all) {
		return all, nil
	}
	file.Dependency = append(file.Dependency, metaProto)
	meta, err := c.file(ctx, metaProto)
	return append(all, meta), err
}
