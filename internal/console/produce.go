package console

import (
	"context"
	"fmt"
	"net/url"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/schemaregistry/format"
)

// fillFromSchemas puts examples of the topic's schemas into the form that produces.
func (v *visit) fillFromSchemas(f *form) {
	ctx, cancel := context.WithTimeout(v.ctx, summaryTime)
	defer cancel()
	for _, part := range []struct{ name, schema string }{{"key", "key-schema"}, {"value", "schema"}} {
		subject := v.name + "-" + part.name
		example, found, err := client.ExampleOf(ctx, v.cluster.Registry, subject)
		text := string(example)
		if part.name == "value" {
			text = format.Pretty(format.JSON, text)
		}
		if found {
			f.with(url.Values{part.name: {text}, part.schema: {"latest"}})
		}
		if err != nil {
			f.Note += fmt.Sprintf("No example of %s: %s. ", subject, client.Explain(err))
		} else if found {
			f.Note += fmt.Sprintf("The %s is an example of %s. ", part.name, subject)
		}
	}
}

func (c *call) produce() error {
	partition, err := c.number("partition", 32)
	if err != nil {
		return err
	}
	r := kgo.Record{Topic: c.name, Partition: int32(partition), Value: []byte(c.value("value")), Headers: client.ParseHeaders(lines(c.value("header")))}
	if key := c.value("key"); key != "" {
		r.Key = []byte(key)
	}
	ctx, warn := c.visit.ctx, func(text string) { c.addText("warning: %s", text) }
	if r.Key, err = client.EncodeTyped(ctx, c.cluster.Registry, c.value("key-schema"), c.name+"-key", r.Key, warn); err != nil {
		return fmt.Errorf("encoding the key: %w", err)
	}
	if r.Value, err = client.EncodeTyped(ctx, c.cluster.Registry, c.value("schema"), c.name+"-value", r.Value, warn); err != nil {
		return fmt.Errorf("encoding the value: %w", err)
	}
	if err := c.beginWrite(); err != nil {
		return err
	}
	if err := client.Produce(ctx, c.cluster, r, c.value("partitioner")); err != nil {
		return err
	}
	c.addText("1 of 1 record written to %s", c.name)
	return nil
}
