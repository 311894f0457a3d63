package iceberg

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"ottla/internal/schemaregistry/column"
)

// Definition is a table that is to be created.
type Definition struct {
	// Columns get their field ids from the catalog.
	Columns *column.Field
	// Timestamp names the column by whose day the table is partitioned.
	Timestamp string
	// Location may be empty. The catalog then chooses, or else the table is below the location of its namespace.
	Location   string
	Properties map[string]string
}

func (d Definition) request(name Name) object {
	root := d.Columns.Clone()
	assignIDs(root, new(0))
	source := root.Fields[slices.IndexFunc(root.Fields, func(f *column.Field) bool { return f.Name == d.Timestamp })]
	properties := map[string]string{
		"format-version": "2",
		"write.metadata.delete-after-commit.enabled": "true", // each commit leaves a file with all snapshots
	}
	maps.Copy(properties, d.Properties)
	request := object{
		"name":           name.table(),
		"schema":         new(schemaCodec).encode(root),
		"partition-spec": Spec{Fields: []PartitionField{{source.ID, firstPartitionID, d.Timestamp + "_day", dayTransform}}},
		"stage-create":   false,
		"properties":     properties,
	}
	if d.Location != "" {
		request["location"] = d.Location
	}
	return request
}

// ErrNamespace means that Create has failed before it came to the table.
var ErrNamespace = errors.New("cannot create the namespace")

// Create creates a table, and its namespace if need be.
func (c *Catalog) Create(ctx context.Context, name Name, d Definition) error {
	if d.Location != "" {
		if _, _, err := splitLocation(d.Location + "/data/file"); err != nil {
			return fmt.Errorf("%w: the location %s is not in S3, Azure or an absolute folder", ErrUnsupported, d.Location)
		}
	}
	create := func() error { return c.call(ctx, c.namespacePath(name.namespace())+"/tables", d.request(name), nil) }
	err := create()
	// Catalogs differ in their status for a missing namespace, and none says in its config that it needs a location.
	if HasStatus(err, http.StatusNotFound, http.StatusConflict, http.StatusBadRequest) {
		if err := c.ensureNamespace(ctx, name.namespace()); err != nil {
			return fmt.Errorf("%w of table %s: %w", ErrNamespace, name, err)
		}
		err = create()
	}
	if HasStatus(err, http.StatusBadRequest) && d.Location == "" {
		if folder, _ := c.namespaceLocation(ctx, name.namespace()); folder != "" { // else the refusal says more
			d.Location = strings.TrimSuffix(folder, "/") + "/" + name.table()
			err = create()
		}
	}
	if err != nil {
		return fmt.Errorf("creating table %s: %w", name, err)
	}
	return nil
}

func (c *Catalog) namespaceLocation(ctx context.Context, levels []string) (string, error) {
	var namespace struct{ Properties properties }
	err := c.call(ctx, c.namespacePath(levels), nil, &namespace)
	return cmp.Or(namespace.Properties["location"], namespace.Properties["locationUri"]), err
}

// ensureNamespace creates the parents too, if the catalog wants them.
func (c *Catalog) ensureNamespace(ctx context.Context, levels []string) error {
	if _, err := c.namespaceLocation(ctx, levels); err == nil {
		return nil
	}
	create := func() error { return c.call(ctx, "/namespaces", object{"namespace": levels}, nil) }
	err := create()
	if len(levels) > 1 && HasStatus(err, http.StatusNotFound, http.StatusConflict, http.StatusBadRequest) {
		if err = c.ensureNamespace(ctx, levels[:len(levels)-1]); err == nil {
			err = create()
		}
	}
	if HasStatus(err, http.StatusConflict) { // another writer was first
		return nil
	}
	return err
}
