package console

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
)

// call is a query or a change whose result fills one panel.
type call struct {
	*visit
	// ctx ends after requestTimeout, and so before that of the visit.
	ctx      context.Context
	kafka    *kgo.Client
	panel    *panel
	failures []error // of single items
}

// addPanel adds a panel and lets fill put its content in. command is the hint below it.
func (v *visit) addPanel(title, command string, fill func(*call) error) *panel {
	ctx, cancel := context.WithTimeout(v.ctx, requestTimeout)
	defer cancel()
	c := &call{visit: v, ctx: ctx, panel: v.add(title, nil)}
	c.panel.Command = command
	var err error
	if c.kafka, err = v.cluster.Connect(ctx); err == nil {
		defer c.kafka.Close()
		err = fill(c)
	}
	if errors.Is(err, context.DeadlineExceeded) {
		err = errors.New("the cluster did not answer in time")
	}
	if err = errors.Join(append(c.failures, err)...); err != nil {
		c.panel.Error = client.Explain(err)
	}
	return c.panel
}

// withRegistry wraps a function that needs the schema registry. It has the time of the
// whole page, because a registry's first request may have to load its topic.
func withRegistry(fill func(*call) error) func(*call) error {
	return func(c *call) error {
		if c.cluster.Registry == nil {
			return client.ErrNoRegistry
		}
		c.ctx = c.visit.ctx
		return fill(c)
	}
}

// check reports whether an item has no problem, and notes it if it has.
func (c *call) check(item string, p *client.Problem) bool { return c.checkAmong(item, p, nil) }

func (c *call) checkTopic(name string, p *client.Problem) bool {
	return c.checkAmong("topic "+name, p, client.TopicNames(c.ctx, c.kafka))
}

// checkAmong is check with a suggestion from names for an item that does not exist.
func (c *call) checkAmong(item string, p *client.Problem, names func() []string) bool {
	if p != nil {
		c.failures = append(c.failures, fmt.Errorf("%s: %s", item, client.WithSuggestion(item, p, names)))
	}
	return p == nil
}

func (c *call) addFailures(all []client.Failure) {
	for _, f := range all {
		c.check(f.Item, f.Problem)
	}
}

func (c *call) addText(format string, args ...any) {
	c.panel.Blocks = append(c.panel.Blocks, block{Text: strings.Trim(fmt.Sprintf(format, args...), "\n")})
}

// addTable does not say "None." after a failure.
func (c *call) addTable(d *tableData) {
	if len(d.rows) > 0 || len(c.failures) == 0 {
		c.panel.Blocks = append(c.panel.Blocks, c.table(d))
	}
}

// addFacts leaves out those without a value.
func (c *call) addFacts(facts []fact) {
	facts = slices.DeleteFunc(facts, func(f fact) bool { return f.Value == emptyCell })
	c.panel.Blocks = append(c.panel.Blocks, block{Facts: facts})
}
