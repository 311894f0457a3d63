package console

import (
	"cmp"
	"errors"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/internal/client"
	"ottla/internal/client/display"
)

var (
	quotaValue  = field{Name: "value", Label: "Value; a rate is per second", Hint: "10 MiB or 50", Required: true}
	quotaFields = []field{
		{Name: "user", Label: "User", Hint: "alice or " + client.DefaultEntity}, {Name: "client-id", Label: "Client id", Hint: "shop or " + client.DefaultEntity},
		{Name: "ip", Label: "IP address", Hint: "for connections only"},
		{Name: "quota", Label: "Quota", Choices: []string{
			"producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate", "ottla.quota.storage.bytes",
			"ottla.quota.partitions", "ottla.quota.connections", "connection_creation_rate",
		}},
		quotaValue,
	}
)

func entityFlags(entity kadm.ClientQuotaEntity) (flags []string) {
	for _, part := range entity {
		if part.Name == nil {
			flags = append(flags, "--default-"+part.Type)
		} else {
			flags = append(flags, "--"+part.Type+"="+*part.Name)
		}
	}
	slices.Sort(flags)
	return flags
}

func quotaID(q client.EntityQuota) string {
	return idOf(append(entityFlags(q.Entity), q.Quota.Quota)...)
}

func (c *call) showQuotas() error {
	quotas, err := client.ListEntityQuotas(c.ctx, c.kafka, nil)
	if err != nil {
		return err
	}
	t := newTableData("QUOTA", "USER", "CLIENT-ID", "IP", "#VALUE", "")
	for _, q := range quotas {
		name, row := q.Quota.Quota, url.Values{"id": {quotaID(q)}}
		value := cell{Text: client.FormatQuota(name, q.Value), value: q.Value}
		value.Form = editor("change-quota", name, value.Text, row)
		t.add(textCell(name), textCell(q.User), textCell(q.ClientID), textCell(q.IP), value, controlsCell(link{}, "delete-quota", row))
	}
	c.addTable(t)
	return nil
}

func (c *call) findQuota() (client.EntityQuota, error) {
	all, err := client.ListEntityQuotas(c.ctx, c.kafka, nil)
	if i := slices.IndexFunc(all, func(q client.EntityQuota) bool { return quotaID(q) == c.value("id") }); i >= 0 {
		return all[i], nil
	}
	return client.EntityQuota{}, cmp.Or(err, errors.New("this quota no longer exists"))
}

func (c *call) setQuota() error {
	var entity kadm.ClientQuotaEntity
	for _, part := range []string{"user", "client-id", "ip"} {
		if name := strings.TrimSpace(c.value(part)); name == client.DefaultEntity {
			entity = append(entity, kadm.ClientQuotaEntityComponent{Type: part})
		} else if name != "" {
			entity = append(entity, kadm.ClientQuotaEntityComponent{Type: part, Name: &name})
		}
	}
	if entity == nil {
		return errors.New("name a user, a client id or an IP address. " + client.DefaultEntity + " stands for all that have no quota of their own")
	}
	return c.writeQuota(entity, c.value("quota"))
}

func (c *call) changeQuota() error {
	q, err := c.findQuota()
	if err != nil || c.untouched(q.Quota.Quota) {
		return err
	}
	return c.writeQuota(q.Entity, q.Quota.Quota)
}

func (c *call) writeQuota(entity kadm.ClientQuotaEntity, name string) error {
	value, err := client.ParseQuota(name, c.value("value"))
	if err != nil {
		return err
	}
	c.panel.Command = display.ShellLine(arguments("quota set", entityFlags(entity), []string{name + "=" + strconv.FormatFloat(value, 'f', -1, 64)}))
	if err := client.AlterQuotas(c.ctx, c.kafka, entity, kadm.AlterClientQuotaOp{Key: name, Value: value}); err != nil {
		return err
	}
	c.addText("%s is now %s", name, client.FormatQuota(name, value))
	for _, note := range append(client.IneffectiveQuota(entity).Lines(), client.QuotaNotes(c.ctx, c.kafka, entity)...) {
		c.addText("Warning: %s", note)
	}
	return nil
}

func (c *call) deleteQuota() error {
	q, err := c.findQuota()
	if err != nil {
		return err
	}
	name := q.Quota.Quota
	c.panel.Command = display.ShellLine(arguments("quota delete", entityFlags(q.Entity), []string{name}))
	if err := client.AlterQuotas(c.ctx, c.kafka, q.Entity, kadm.AlterClientQuotaOp{Key: name, Remove: true}); err != nil {
		return err
	}
	c.addText("deleted %s, which was %s", name, client.FormatQuota(name, q.Value))
	return nil
}
