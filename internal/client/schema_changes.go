package client

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
)

// leadingComments may begin a schema of Avro or of Protobuf.
var leadingComments = regexp.MustCompile(`^(?:\s|//.*|/\*(?s:.*?)\*/)*`)

// SchemaTypeOf tells the type of a file. It looks at the content too: Avro files are often named *.json.
func SchemaTypeOf(name string, text []byte) sr.SchemaType {
	var members map[string]any
	switch {
	case filepath.Ext(name) == ".avsc":
		return sr.TypeAvro
	case strings.IndexAny(leadingComments.ReplaceAllString(string(text), ""), `{["`) != 0:
		return sr.TypeProtobuf
	case json.Unmarshal(text, &members) == nil && (members["$schema"] != nil || members["type"] == nil || members["type"] == "object"):
		return sr.TypeJSON
	}
	return sr.TypeAvro
}

// RegisterSchema adds a version to a subject, unless the subject has the schema already.
func RegisterSchema(ctx context.Context, registry *sr.Client, subject string, s sr.Schema, normalize bool) (Schema, error) {
	ctx = withParam(ctx, normalize, sr.Normalize)
	if _, err := registry.RegisterSchema(ctx, subject, s, -1, -1); err != nil {
		return Schema{}, err
	}
	created, err := registry.LookupSchema(ctx, subject, s) // not every registry replies with the version
	return newSchema(created), err
}

// CheckSchema checks a schema against one version, or as a registration would if none is set.
func CheckSchema(ctx context.Context, registry *sr.Client, subject string, version SchemaVersion, s sr.Schema, normalize bool) (sr.CheckCompatibilityResult, error) {
	const allVersions = -2
	return registry.CheckCompatibility(withParam(ctx, normalize, sr.Normalize, sr.Verbose), subject, cmp.Or(int(version), allVersions), s)
}

// DeleteSchemas deletes one version, or all if none is set, and returns their numbers.
func DeleteSchemas(ctx context.Context, registry *sr.Client, subject string, version SchemaVersion, permanent bool) ([]int32, error) {
	versions := make([]int32, 1)
	path, reply := "/subjects/"+url.PathEscape(subject), any(&versions)
	if version != 0 {
		path, reply = path+"/versions/"+version.String(), &versions[0]
	}
	ctx = withParam(ctx, permanent, sr.RawParams(url.Values{"permanent": {"true"}}))
	if err := registry.Do(ctx, http.MethodDelete, path, nil, reply); err != nil {
		return nil, err
	}
	return versions, nil
}
