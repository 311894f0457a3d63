package sites

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/sr"

	"ottla/internal/client"
	"ottla/internal/xsync"
)

const (
	// subjectsAtOnce is low, because hosted registries limit the rate of requests.
	subjectsAtOnce      = 4
	maxRegistryVersions = 200_000
)

// storedVersion is a version with its metadata and rules as the registry has written them.
type storedVersion struct {
	Subject    string               `json:"subject"`
	Version    int                  `json:"version"`
	ID         int                  `json:"id"`
	Type       string               `json:"schemaType,omitempty"`
	References []sr.SchemaReference `json:"references,omitempty"`
	Metadata   json.RawMessage      `json:"metadata,omitempty"`
	RuleSet    json.RawMessage      `json:"ruleSet,omitempty"`
	Schema     string               `json:"schema"`

	deleted, unparsed bool
}

func (v *storedVersion) String() string {
	return fmt.Sprintf("subject %.300s, version %d", v.Subject, v.Version)
}

func (v *storedVersion) name() sr.SubjectVersion {
	return sr.SubjectVersion{Subject: v.Subject, Version: v.Version}
}

// scope is the subject's context as the registry's settings name it; "" is the default one.
func (v *storedVersion) scope() string {
	rest, qualified := strings.CutPrefix(v.Subject, ":.")
	if name, _, _ := strings.Cut(rest, ":"); qualified && name != "" {
		return ":." + name + ":"
	}
	return ""
}

func (v *storedVersion) sameText(other *storedVersion) bool {
	return v.Schema == other.Schema && cmp.Or(v.Type, "AVRO") == cmp.Or(other.Type, "AVRO") && slices.Equal(v.References, other.References) &&
		bytes.Equal(v.Metadata, other.Metadata) && bytes.Equal(v.RuleSet, other.RuleSet)
}

func subjectPath(subject string) string { return "/subjects/" + url.PathEscape(subject) }

func scopePath(setting, scope string) string {
	return strings.TrimSuffix(setting+"/"+url.PathEscape(scope), "/")
}

func hasStatus(err error, status int) bool {
	answer, ok := errors.AsType[*sr.ResponseError](err)
	return ok && answer.StatusCode == status
}

// registryContents is all that CopySchemas copies.
type registryContents struct {
	// versions are sorted by id.
	versions []*storedVersion
	// levels has the compatibility levels that are set, by subject; "" is the registry.
	levels map[string]string
}

// readRegistry asks subject by subject: a registry may cut its list of all schemas short.
func readRegistry(ctx context.Context, registry *sr.Client) (*registryContents, error) {
	subjects, err := registry.Subjects(sr.WithParams(ctx, sr.ShowDeleted))
	if err != nil {
		return nil, err
	}
	all := &registryContents{levels: map[string]string{}}
	var mu sync.Mutex
	err = xsync.Each(ctx, subjectsAtOnce, append(subjects, ""), func(ctx context.Context, subject string) error {
		versions, err := readVersions(ctx, registry, subject)
		if err != nil {
			return err
		}
		var config struct{ CompatibilityLevel string }
		if err = registry.Do(ctx, http.MethodGet, scopePath("/config", subject), nil, &config); err != nil && !hasStatus(err, http.StatusNotFound) {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		if config.CompatibilityLevel != "" {
			all.levels[subject] = config.CompatibilityLevel
		}
		if all.versions = append(all.versions, versions...); len(all.versions) > maxRegistryVersions {
			return fmt.Errorf("it has more than %d versions: give a login that sees fewer subjects", maxRegistryVersions)
		}
		return nil
	})
	slices.SortFunc(all.versions, func(a, b *storedVersion) int {
		return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.Subject, b.Subject), cmp.Compare(a.Version, b.Version))
	})
	return all, err
}

// readVersions includes those that are deleted softly: records may have their ids.
func readVersions(ctx context.Context, registry *sr.Client, subject string) (all []*storedVersion, _ error) {
	if subject == "" {
		return nil, nil
	}
	withDeleted := sr.WithParams(ctx, sr.ShowDeleted)
	numbers, err := registry.SubjectVersions(withDeleted, subject)
	if err != nil {
		return nil, err
	}
	live, err := registry.SubjectVersions(ctx, subject) // second, or a new version would count as deleted
	if err != nil && !hasStatus(err, http.StatusNotFound) {
		return nil, err
	}
	for _, number := range numbers[:min(len(numbers), maxRegistryVersions+1)] {
		v := &storedVersion{deleted: !slices.Contains(live, number)}
		if err := registry.Do(withDeleted, http.MethodGet, subjectPath(subject)+"/versions/"+strconv.Itoa(number), nil, v); err != nil {
			return nil, err
		}
		if v.Subject, v.Version = subject, number; v.ID < 1 || number < 1 {
			return nil, fmt.Errorf("the registry has returned %q without a schema id or a version number", v)
		}
		all = append(all, v)
	}
	return all, nil
}

// SchemaCopy is the result of CopySchemas, or its plan.
type SchemaCopy struct {
	// Versions counts those of the source, and Missing those that were not here.
	Versions int `json:"versions"`
	Missing  int `json:"missing"`
	// Deleted counts the versions to delete softly, as the source has.
	Deleted int `json:"deleted"`
	// Levels are the compatibility levels to set, by subject; "" is the registry.
	Levels map[string]string `json:"levels"`
	// Contexts get the mode IMPORT, and keep it; "" is the default one.
	Contexts  []string `json:"contexts"`
	Obstacles []string `json:"obstacles"`
	// Unparsed names the missing versions that Ottla cannot parse, each with the reason. They are copied as text.
	Unparsed []string `json:"unparsed"`
	Done     bool     `json:"done"`

	to               *sr.Client
	missing, deleted []*storedVersion
	obstacles        int
}

// CopySchemas gives a registry the versions of another, with their ids and numbers. It changes
// nothing if an id or a version means another schema there, and can be repeated.
//
// The target stays in the mode IMPORT: a new schema there would take the id that the source gives next.
func CopySchemas(ctx context.Context, from, to *sr.Client, dryRun bool) (*SchemaCopy, error) {
	here, err := readRegistry(ctx, to)
	if err != nil {
		return nil, fmt.Errorf("reading this cluster's registry: %w", err)
	}
	there, err := readRegistry(ctx, from)
	if err != nil {
		return nil, fmt.Errorf("reading the source's registry: %w", err)
	}
	c := &SchemaCopy{Versions: len(there.versions), Levels: there.levels, Contexts: []string{}, Obstacles: []string{}, Unparsed: []string{}, to: to}
	maps.DeleteFunc(c.Levels, func(subject, level string) bool { return here.levels[subject] == level })
	if err := c.compare(ctx, here.versions, there.versions); err != nil {
		return c, err
	}
	if err := c.findUnparsed(ctx, there.versions); err != nil || dryRun || c.obstacles > 0 {
		return c, err
	}
	if err := c.execute(ctx); err != nil {
		return nil, fmt.Errorf("not all schemas were copied: %w. You can repeat the command", err)
	}
	c.Done = c.obstacles == 0
	return c, nil
}

func (c *SchemaCopy) obstaclef(format string, args ...any) {
	const shown = 20
	c.obstacles++
	if c.obstacles <= shown {
		c.Obstacles = append(c.Obstacles, fmt.Sprintf(format, args...))
	} else {
		c.Obstacles = append(c.Obstacles[:shown], fmt.Sprintf("and %d more", c.obstacles-shown))
	}
}

func (c *SchemaCopy) compare(ctx context.Context, here, there []*storedVersion) error {
	type scopedID struct {
		scope string
		id    int
	}
	byName, byID := map[sr.SubjectVersion]*storedVersion{}, map[scopedID]*storedVersion{}
	for _, v := range here {
		byName[v.name()], byID[scopedID{v.scope(), v.ID}] = v, v
	}
	for _, v := range there {
		named, holder := byName[v.name()], byID[scopedID{v.scope(), v.ID}]
		switch same, err := c.sameSchema(ctx, holder, v); {
		case err != nil:
			return err
		case !same:
			c.obstaclef("%s: its id %d belongs to another schema here, which %s uses", v, v.ID, holder)
		case named != nil && named.ID != v.ID:
			c.obstaclef("%s: it has the id %d here, and %d in the source", v, named.ID, v.ID)
		case named == nil:
			if c.missing = append(c.missing, v); !slices.Contains(c.Contexts, v.scope()) {
				c.Contexts = append(c.Contexts, v.scope())
			}
		}
		if v.deleted && (named == nil || !named.deleted) {
			c.deleted = append(c.deleted, v)
		}
	}
	c.Missing, c.Deleted = len(c.missing), len(c.deleted)
	return nil
}

// sameSchema is true without a holder. It lets the target compare texts that differ, because
// each registry has its own spelling.
func (c *SchemaCopy) sameSchema(ctx context.Context, holder, v *storedVersion) (bool, error) {
	if holder == nil || holder.sameText(v) {
		return true, nil
	}
	var found storedVersion
	err := c.to.Do(sr.WithParams(ctx, sr.ShowDeleted), http.MethodPost, subjectPath(holder.Subject), v, &found)
	if hasStatus(err, http.StatusNotFound) || hasStatus(err, http.StatusUnprocessableEntity) {
		return false, nil
	}
	return found.ID == holder.ID || found.sameText(holder), err
}

func (c *SchemaCopy) execute(ctx context.Context) error {
	for _, scope := range c.Contexts {
		if err := c.to.Do(sr.WithParams(ctx, sr.Force), http.MethodPut, scopePath("/mode", scope), map[string]string{"mode": "IMPORT"}, nil); err != nil {
			return err
		}
	}
	err := c.inSomeOrder(c.missing, func(v *storedVersion) error { // it may refer to a deleted one
		query := sr.RawParams(url.Values{"deleted": {"true"}, "unparsed": {strconv.FormatBool(v.unparsed)}})
		return c.to.Do(sr.WithParams(ctx, query), http.MethodPost, subjectPath(v.Subject)+"/versions", v, nil)
	})
	if err != nil || c.obstacles > 0 {
		return err
	}
	slices.Reverse(c.deleted)
	err = c.inSomeOrder(c.deleted, func(v *storedVersion) error { return c.to.DeleteSchema(ctx, v.Subject, v.Version, sr.SoftDelete) })
	for subject, level := range c.Levels {
		if err == nil {
			err = c.to.Do(ctx, http.MethodPut, scopePath("/config", subject), map[string]string{"compatibility": level}, nil)
		}
	}
	return err
}

// inSomeOrder repeats what is refused as long as something else succeeds: ids need not follow the references.
func (c *SchemaCopy) inSomeOrder(versions []*storedVersion, do func(*storedVersion) error) error {
	reasons := map[*storedVersion]error{}
	for before := 0; len(versions) != before; {
		var refused []*storedVersion
		for _, v := range versions {
			if err := do(v); hasStatus(err, http.StatusUnprocessableEntity) {
				refused, reasons[v] = append(refused, v), err
			} else if err != nil {
				return fmt.Errorf("%q: %w", v, err)
			}
		}
		before, versions = len(versions), refused
	}
	for _, v := range versions {
		c.obstaclef("%s: %s", v, client.Explain(reasons[v]))
	}
	return nil
}
