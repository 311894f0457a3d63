package rest

import (
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
)

// describeConfigs returns the configs of the path's topic with all their synonyms.
func (c *call) describeConfigs() ([]kmsg.DescribeConfigsResponseResourceConfig, error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.IncludeSynonyms = true
	req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: c.r.PathValue("topic")}}
	resp, err := c.kafka.SeedBrokers()[0].RetriableRequest(c.ctx, req)
	if err != nil {
		return nil, err
	}
	r := resp.(*kmsg.DescribeConfigsResponse).Resources[0]
	return r.Configs, client.ErrorForCode(r.ErrorCode, r.ErrorMessage)
}

func configs(c *call) (all []object, _ error) {
	found, err := c.describeConfigs()
	for _, config := range found {
		if !c.selects("config", config.Name) {
			continue
		}
		var synonyms []object
		for _, s := range config.ConfigSynonyms {
			synonyms = append(synonyms, object{"name": s.Name, "value": s.Value, "source": s.Source.String()})
		}
		all = append(all, object{
			"metadata": c.topicAddress().child("config", config.Name), "topic_name": c.r.PathValue("topic"), "name": config.Name, "value": config.Value,
			"is_default": config.Source == kmsg.ConfigSourceDefaultConfig, "is_read_only": config.ReadOnly, "is_sensitive": config.IsSensitive,
			"source": config.Source.String(), "synonyms": synonyms,
		})
	}
	return all, err
}

type configChange struct {
	Name      string   `json:"name"`
	Value     *setting `json:"value"`
	Operation string   `json:"operation"`
}

const deleteOperation = "DELETE"

func parseConfigChanges(all []configChange) (client.ConfigChange, error) {
	change := client.ConfigChange{Set: map[string]string{}}
	for _, c := range all {
		switch _, twice := change.Set[c.Name]; {
		case twice, len(c.Name) > maxNameBytes, c.Value != nil && len(*c.Value) > math.MaxInt16:
			return change, invalid.errorf("the config %.100q is given twice or is too long", c.Name)
		case c.Operation == deleteOperation:
			change.Delete = append(change.Delete, c.Name)
		case c.Value == nil, c.Operation != "" && c.Operation != "SET":
			return change, invalid.errorf("the config %q needs the operation SET with a value, or DELETE", c.Name)
		default:
			change.Set[c.Name] = string(*c.Value)
		}
	}
	return change, nil
}

func (c *call) changeConfigs(dryRun bool, all ...configChange) error {
	change, err := parseConfigChanges(all)
	if err != nil {
		return err
	}
	change.DryRun = dryRun
	altered, err := client.AlterConfigs(c.ctx, c.kafka.Client, kmsg.ConfigResourceTypeTopic, []string{c.r.PathValue("topic")}, change)
	if err != nil {
		return err
	}
	return altered[0].Error.Err()
}

func alterConfigs(c *call) (any, error) {
	var req struct {
		Data   list[configChange] `json:"data"`
		DryRun bool               `json:"validate_only"`
	}
	if err := c.decode(&req); err != nil {
		return nil, err
	}
	if req.Data == nil {
		return nil, invalid.errorf("the field data is missing")
	}
	return nil, c.changeConfigs(req.DryRun, req.Data...)
}

func setConfig(c *call) (any, error) {
	var req struct {
		Value *setting `json:"value"`
	}
	if err := c.decode(&req); err != nil {
		return nil, err
	}
	return nil, c.changeConfigs(false, configChange{Name: c.r.PathValue("config"), Value: req.Value})
}

func resetConfig(c *call) (any, error) {
	return nil, c.changeConfigs(false, configChange{Name: c.r.PathValue("config"), Operation: deleteOperation})
}
