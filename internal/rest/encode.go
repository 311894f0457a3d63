package rest

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"mime"
	"slices"
	"strings"

	"github.com/go-json-experiment/json/jsontext"
	"github.com/twmb/franz-go/pkg/sr"

	"ottla/internal/schemaregistry/format"
	"ottla/internal/schemaregistry/serde"
)

// dataFormat is how a key or value is embedded in JSON.
type dataFormat string

const (
	asAuto       dataFormat = "auto"
	asBinary     dataFormat = "binary"
	asString     dataFormat = "string"
	asJSON       dataFormat = "json"
	asAvro       dataFormat = "avro"
	asProtobuf   dataFormat = "protobuf"
	asJSONSchema dataFormat = "jsonschema"
)

var (
	dataFormats   = []dataFormat{asBinary, asString, asJSON, asAvro, asProtobuf, asJSONSchema}
	schemaFormats = map[format.Type]dataFormat{format.Avro: asAvro, format.Protobuf: asProtobuf, format.JSON: asJSONSchema}
	schemaTypes   = map[dataFormat]sr.SchemaType{asAvro: sr.TypeAvro, asProtobuf: sr.TypeProtobuf, asJSONSchema: sr.TypeJSON}
)

func parseFormat(name string) (dataFormat, error) {
	if f := dataFormat(strings.ToLower(name)); slices.Contains(dataFormats, f) {
		return f, nil
	}
	return "", invalid.errorf("the format %.40q is not one of %v", name, dataFormats)
}

func (f dataFormat) hasSchema() bool { return f == asAvro || f == asProtobuf || f == asJSONSchema }

func (f dataFormat) mediaType() string { return "application/vnd.kafka." + string(f) + ".v2+json" }

// embeddedFormat returns the format that a media type names, or "".
func embeddedFormat(header string) dataFormat {
	media, _, _ := mime.ParseMediaType(header) // an invalid one names none
	if i := slices.IndexFunc(dataFormats, func(f dataFormat) bool { return f.mediaType() == media }); i >= 0 {
		return dataFormats[i]
	}
	return ""
}

// encoding says how keys or values are written.
type encoding struct {
	part     string // "key" or "value"
	format   dataFormat
	schemaID int
	subject  string
	version  int
}

func isNull(v jsontext.Value) bool { return len(v) == 0 || v[0] == 'n' }

// encode returns the bytes for a JSON value, which it may change. null is nil in every format.
func (c *call) encode(e encoding, v jsontext.Value) ([]byte, error) {
	switch {
	case isNull(v):
		return nil, nil
	case e.format.hasSchema():
		return c.encodeBySchema(e, v)
	case e.format == asJSON && e.part == "key" && (v[0] == '{' || v[0] == '['):
		compact := v // layout must not decide the partition
		err := compact.Compact()
		return compact, err
	case e.format == asJSON:
		return v, nil
	case v[0] != '"':
		return nil, invalid.errorf("the format %s needs a string; for other values use the format json", e.format)
	}
	text := unquote(v)
	if e.format == asString || len(text) == 0 {
		return text, nil
	}
	data, err := base64.RawStdEncoding.AppendDecode(c.spare[:0], bytes.TrimRight(text, "="))
	if err == nil && len(data) == 0 {
		err = base64.CorruptInputError(0)
	}
	if err != nil {
		return nil, invalid.errorf("%v; for text use the format string or json", err)
	}
	c.spare = data[len(data):]
	return slices.Clip(data), nil
}

func (c *call) encodeBySchema(e encoding, v jsontext.Value) ([]byte, error) {
	switch {
	case e.schemaID == 0 && e.part == "key":
		return nil, noKeySchema.errorf("the format %s needs key_schema or key_schema_id", e.format)
	case e.schemaID == 0:
		return nil, noValueSchema.errorf("the format %s needs value_schema or value_schema_id", e.format)
	case len(v) > format.MaxPayloadBytes:
		return nil, bodyTooLarge(format.MaxPayloadBytes)
	}
	codec, err := c.kafka.schemas()
	if err = cmp.Or(err, c.ctx.Err()); err != nil {
		return nil, err
	}
	defer c.lockLarge(v)()
	data, err := codec.Encode(c.ctx, e.schemaID, "", v, nil)
	if err != nil && !errors.Is(err, serde.ErrRegistry) {
		return nil, schemaMismatch.errorf("%v", err)
	}
	return data, cmp.Or(err, c.reserve(2*max(0, len(data)-len(v)))) // defaults make it larger
}

// findSchema completes an encoding from its schema id. Without one it registers text
// under the subject, and without that it takes the subject's version, or the latest.
func (c *call) findSchema(e *encoding, text string) error {
	codec, err := c.kafka.schemas()
	switch {
	case err != nil:
		return err
	case e.schemaID < 0:
		return invalidSchema.errorf("%d is not the id of a schema", e.schemaID)
	case e.schemaID > 0:
	case text != "":
		e.schemaID, err = c.kafka.registry.RegisterSchema(c.ctx, e.subject, sr.Schema{Schema: text, Type: schemaTypes[e.format]}, -1, -1)
	default:
		var found sr.SubjectSchema
		found, err = c.kafka.registry.SchemaByVersion(c.ctx, e.subject, cmp.Or(e.version, -1))
		e.schemaID, e.version = found.ID, found.Version
	}
	if err != nil {
		return fmt.Errorf("subject %.300s: %w", e.subject, err)
	}
	language, err := codec.Type(c.ctx, e.schemaID)
	switch actual := schemaFormats[language]; {
	case errors.Is(err, serde.ErrRegistry):
		return err
	case err != nil:
		c.kafka.codec = nil // it would remember that the id is unknown
		return invalidSchema.errorf("%v", err)
	case e.format != "" && e.format != actual:
		return invalidSchema.errorf("the schema %d has the format %s, not %s", e.schemaID, actual, e.format)
	default:
		e.format = actual
		return nil
	}
}
