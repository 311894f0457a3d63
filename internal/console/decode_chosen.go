package console

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/google/uuid"

	"ottla/internal/schemaregistry/format"
)

const autoDecoder = "auto"

// decoders are the choices for keys and values. The numbers are those of Kafka's serializers.
var decoders = []string{autoDecoder, "text", "json", hexFormat, "base64", "schema", "short", "integer", "long", "float", "double", "uuid"}

var numberSizes = map[string]int{"short": 2, "integer": 4, "long": 8, "float": 4, "double": 8}

// decoderNames are empty for auto.
type decoderNames struct{ key, value string }

func parseDecoders(key, value string) (decoderNames, error) {
	for _, name := range []*string{&key, &value} {
		if *name == autoDecoder {
			*name = ""
		} else if *name != "" && !slices.Contains(decoders, *name) {
			return decoderNames{}, fmt.Errorf("the decoder %q is not one of %s", *name, strings.Join(decoders, ", "))
		}
	}
	return decoderNames{key, value}, nil
}

// chosen returns data as the named decoder shows it, masked. Data that does not fit is
// shown as found, with the reason.
func (d *decoder) chosen(name string, data []byte, found datum) datum {
	if name == "" || data == nil || name == "schema" && found.typed != nil {
		return d.mask(found)
	}
	shown, err := decodeAs(name, data)
	switch {
	case err != nil:
		shown = d.mask(found)
		if name == "schema" && found.noSchema != nil && len(d.masked) == 0 { // the reason may quote the data
			err = found.noSchema
		}
		shown.Misfit = fmt.Sprintf("does not fit %s: %v", name, err)
		return shown
	case len(d.masked) > 0 && shown.Text != found.Text: // masks cannot find the fields in another form
		return maskedDatum
	}
	return d.mask(shown)
}

func decodeAs(name string, data []byte) (datum, error) {
	switch name {
	case "text", "json":
		if !utf8.Valid(data) {
			return datum{}, errors.New("it is not UTF-8")
		}
		if _, ok := format.StrictJSON(data); name == "json" && !ok {
			return datum{}, errors.New("it is not valid JSON")
		}
		return datum{Format: name, Text: string(data), isJSON: name == "json"}, nil
	case hexFormat:
		return datum{Format: name, Text: hex.EncodeToString(data)}, nil
	case "base64":
		return datum{Format: name, Text: base64.StdEncoding.EncodeToString(data)}, nil
	case "schema":
		return datum{}, errors.New("no schema of a registry decodes it")
	case "uuid":
		id, err := uuid.FromBytes(data)
		if err != nil { // Kafka's UUIDSerializer writes text
			id, err = uuid.ParseBytes(data)
		}
		if err != nil {
			return datum{}, errors.New("it is neither 16 bytes nor the text of a UUID")
		}
		return datum{Format: name, Text: id.String()}, nil
	}
	return decodeNumber(name, data)
}

func decodeNumber(name string, data []byte) (datum, error) {
	if len(data) != numberSizes[name] {
		return datum{}, fmt.Errorf("its length is %d, not %d bytes", len(data), numberSizes[name])
	}
	var number any
	switch name {
	case "short":
		number = int16(binary.BigEndian.Uint16(data))
	case "integer":
		number = int32(binary.BigEndian.Uint32(data))
	case "long":
		number = int64(binary.BigEndian.Uint64(data))
	case "float":
		number = math.Float32frombits(binary.BigEndian.Uint32(data))
	case "double":
		number = math.Float64frombits(binary.BigEndian.Uint64(data))
	}
	if text, err := json.Marshal(number); err == nil {
		return datum{Format: name, Text: string(text), isJSON: true}, nil
	}
	return datum{Format: name, Text: fmt.Sprint(number)}, nil // JSON has no NaN and no infinity
}
