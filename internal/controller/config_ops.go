package controller

import (
	"cmp"
	"errors"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/security"
)

// configOp is one change of one config. value is nil for a deletion.
type configOp struct {
	name  string
	op    kmsg.IncrementalAlterConfigOp
	value *string
}

// alterResource decides the config changes of one resource:
//
//  1. Each operation derives a new value from the current one, or from the default if
//     none is set.
//  2. An unchanged value needs no record. Brokers are the exception: a record tells
//     them to reload files (KAFKA-14136).
//  3. The resulting configs are validated together.
//
// created is set for a topic that is being created and need not exist yet.
func alterResource(v *view, at metadata.ConfigResource, ops []configOp, created bool) ([]metadata.Message, error) {
	next := map[string]string{}
	maps.Copy(next, v.img.Configs(at.Type, at.Name))
	records, err := applyOps(v, at, ops, next, created)
	if err != nil {
		return nil, err
	}
	if err := validateConfigs(v, at, next); err != nil {
		return nil, err
	}
	user, err := runAsRecords(v, at, ops, next)
	if err != nil {
		return nil, err
	}
	if records = append(records, user...); at.Type != metadata.ResourceTopic || created {
		return records, nil
	}
	return finishTopic(v, at, append(records, changedOrigins(v, at.Name, ops, next)...), next)
}

// applyOps is steps 1 and 2. It changes next.
func applyOps(v *view, at metadata.ConfigResource, ops []configOp, next map[string]string, created bool) (records []metadata.Message, _ error) {
	current := v.img.Configs(at.Type, at.Name)
	for _, op := range withCopiedLetters(v, at, yieldMinISR(at, ops)) {
		if isRunAs(at, op.name) {
			continue
		}
		if op.name == config.DurabilityPending || op.name == config.BalanceMoves || op.name == config.SourceDefaults || forgesFormer(op, ops, created) {
			continue // not refused: requests that copy or replace all configs name it
		}
		old, had := current[op.name]
		value, err := op.apply(at, old, had)
		if err != nil {
			return nil, err
		}
		unchanged := had == (value != nil) && (value == nil || *value == old)
		if unchanged && at.Type != metadata.ResourceBroker {
			continue
		}
		if err := cmp.Or(checkMinISR(v, at, op.name, value), checkProtectionStays(v, at, op.name, value)); err != nil {
			return nil, err
		}
		if err := checkCordon(v, at, op.name, value); err != nil && !unchanged {
			return nil, err
		}
		if err := checkProtectedConfig(at, op.name); err != nil && !created {
			return nil, err
		}
		if err := cmp.Or(checkRestoreConfig(v, op.name, created), checkMirrorConfig(op.name)); err != nil {
			return nil, err
		}
		delete(next, op.name)
		if value != nil {
			next[op.name] = *value
			if at.Type == metadata.ResourceBroker {
				value = new(security.EncryptConfig(v.cfg.Security.EncryptionKeys, op.name, *value))
			}
			if len(*value) > math.MaxInt16 {
				return nil, protocol.Errorf(protocol.InvalidConfig,
					"The configuration value cannot be added because it exceeds the maximum value size of %d bytes.", math.MaxInt16)
			}
			if err := cmp.Or(checkExtension(v, at, op.name), checkTopicDurability(v, at, op.name), checkShareOrder(v, at, op.name, *value),
				checkNewLimit(v, at, op.name, *value)); err != nil {
				return nil, err
			}
		}
		records = append(records, &metadata.ConfigRecord{ResourceType: at.Type, ResourceName: at.Name, Name: op.name, Value: value})
	}
	return records, nil
}

// finishTopic checks the new configs of a topic against its rules, and adds what they imply.
func finishTopic(v *view, at metadata.ConfigResource, records []metadata.Message, next map[string]string) ([]metadata.Message, error) {
	if err := checkExists(v, at); err != nil {
		return nil, err
	}
	state := *v.topicState(at.Name)
	state.Configs = next
	if err := v.checkTopic(&state, 0); err != nil {
		return nil, err
	}
	v.noteTopic(&state)
	return append(records, pendingDurability(v, at.Name, next)...), nil
}

// apply returns the value after the operation, or nil if there is none.
func (op configOp) apply(at metadata.ConfigResource, old string, had bool) (*string, error) {
	switch op.op {
	case kmsg.IncrementalAlterConfigOpSet:
		return op.value, nil
	case kmsg.IncrementalAlterConfigOpDelete:
		return nil, nil
	case kmsg.IncrementalAlterConfigOpAppend, kmsg.IncrementalAlterConfigOpSubtract:
	default:
		return nil, protocol.Errorf(protocol.InvalidRequest, "Unknown operations type %d", op.op)
	}
	key, known := lookup(at, op.name)
	if !known || key.Type != config.List {
		word := "append"
		if op.op == kmsg.IncrementalAlterConfigOpSubtract {
			word = "subtract"
		}
		if at.Type == metadata.ResourceBroker {
			return nil, protocol.Errorf(protocol.InvalidConfig, "Config value %s is not allowed for config key: %s", word, op.name)
		}
		return nil, protocol.Errorf(protocol.InvalidConfig, "Can't %s to key %s because its type is not LIST.", strings.ToUpper(word), op.name)
	}
	if !had {
		old = key.Default
	}
	list := slices.DeleteFunc(strings.Split(old, ","), func(s string) bool { return s == "" })
	joined := strings.Join(changeList(list, strings.Split(*op.value, ","), op.op), ",")
	return &joined, nil
}

// changeList appends the items that list lacks, or removes the first occurrence of
// each item.
func changeList(list, items []string, op kmsg.IncrementalAlterConfigOp) []string {
	if op == kmsg.IncrementalAlterConfigOpAppend {
		has := make(map[string]bool, len(list)+len(items))
		for _, item := range list {
			has[item] = true
		}
		for _, item := range items {
			if !has[item] {
				has[item] = true
				list = append(list, item)
			}
		}
		return list
	}
	times := make(map[string]int, len(items))
	for _, item := range items {
		times[item]++
	}
	return slices.DeleteFunc(list, func(item string) bool {
		times[item]--
		return times[item] >= 0
	})
}

// lookup finds the definition of a config key. As in Kafka, only topic and broker
// configs are typed here.
func lookup(at metadata.ConfigResource, name string) (config.Key, bool) {
	switch at.Type {
	case metadata.ResourceTopic:
		return config.Lookup(config.ScopeTopic, name)
	case metadata.ResourceBroker:
		return config.Lookup(config.ScopeBroker, name)
	}
	return config.Key{}, false
}

// checkMinISR keeps min.insync.replicas the same on all brokers while eligible
// leader replicas are on: their meaning depends on it (KIP-966).
func checkMinISR(v *view, at metadata.ConfigResource, name string, value *string) error {
	if name != minISRKey || at.Type != metadata.ResourceBroker || !v.elrEnabled() {
		return nil
	}
	if at.Name != "" {
		return protocol.Errorf(protocol.InvalidConfig, "Broker-level min.insync.replicas cannot be altered while ELR is enabled.")
	}
	if value == nil {
		return protocol.Errorf(protocol.InvalidConfig, "Cluster-level min.insync.replicas cannot be removed while ELR is enabled.")
	}
	return nil
}

// checkCordon refuses a cordon that the controller would not learn of.
func checkCordon(v *view, at metadata.ConfigResource, name string, value *string) error {
	if name != cordonKey || at.Type != metadata.ResourceBroker || value == nil || v.img.HasCordons() {
		return nil
	}
	return protocol.Errorf(protocol.InvalidConfig, "%s cannot be set because it requires metadata.version >= 4.3-IV0", cordonKey)
}

const cordonKey = "cordoned.log.dirs"

// validateConfigs validates the complete new config set of a resource.
func validateConfigs(v *view, at metadata.ConfigResource, configs map[string]string) error {
	switch at.Type {
	case metadata.ResourceTopic:
		if at.Name == "" {
			return protocol.Errorf(protocol.InvalidRequest, "Default topic resources are not allowed.")
		}
		if err := ValidTopicName(at.Name); err != nil {
			return err
		}
		return validateTopic(v, at.Name, configs)
	case metadata.ResourceBroker:
		if err := validateBroker(v, at.Name, configs); err != nil {
			return configError(err)
		}
		return checkDefaults(v, at.Name, configs)
	case metadata.ResourceGroup:
		if at.Name == "" {
			return protocol.Errorf(protocol.InvalidRequest, "Default group resources are not allowed.")
		}
		return cmp.Or(configError(v.cfg.ValidateGroup(configs)), checkLetterTopicName(configs))
	case metadata.ResourceClientMetrics:
		return validateClientMetrics(v, at.Name, configs)
	case metadata.ResourceTopicPolicies:
		return validatePolicies(at.Name, configs)
	}
	return protocol.Errorf(protocol.InvalidRequest, "Unknown resource type %d", at.Type)
}

// validateBroker validates the complete new configs of one broker, or of all. The latter must
// fit the own configs of each broker, or one of the two would be ignored there.
func validateBroker(v *view, name string, configs map[string]string) error {
	self := strconv.Itoa(int(v.nodeID))
	checkable := func(broker string, configs map[string]string) map[string]string {
		if broker != self {
			configs = maps.Clone(configs)
			delete(configs, cordonKey) // only that broker knows its paths
		}
		return configs
	}
	current := func(broker string) *config.Broker {
		cfg, _ := v.cfg.With(checkable(broker, v.img.Configs(metadata.ResourceBroker, broker)), v.dynamic().ClusterWide)
		return cfg
	}
	if name != "" {
		return current(name).ValidateBroker(checkable(name, configs), true)
	}
	if err := current(self).ValidateBroker(configs, false); err != nil {
		return err
	}
	for b := range v.img.Brokers() {
		broker := strconv.Itoa(int(b.ID))
		// A broker with the same configs as this node needs no check of its own.
		if maps.Equal(v.img.Configs(metadata.ResourceBroker, broker), v.dynamic().PerNode) {
			continue
		}
		if err := current(broker).ValidateBroker(configs, false); err != nil {
			return protocol.Errorf(protocol.InvalidRequest, "%v (on broker %s)", err, broker)
		}
	}
	return nil
}

// Altered returns the configs of a resource after the operations of a request. It returns
// false for operations that the controller refuses whatever their values are.
func Altered(img *metadata.Image, r *kmsg.IncrementalAlterConfigsRequestResource) (map[string]string, bool) {
	at := resourceOf(r.ResourceType, r.ResourceName)
	next, seen := map[string]string{}, map[string]bool{}
	maps.Copy(next, img.Configs(at.Type, at.Name))
	for _, c := range r.Configs {
		if seen[c.Name] || c.Value == nil && c.Op != kmsg.IncrementalAlterConfigOpDelete {
			return nil, false
		}
		seen[c.Name] = true
		old, had := next[c.Name]
		value, err := configOp{c.Name, c.Op, c.Value}.apply(at, old, had)
		if err != nil {
			return nil, false
		}
		delete(next, c.Name)
		if value != nil {
			next[c.Name] = *value
		}
	}
	return next, true
}

func invalidConfig(format string, args ...any) error {
	return protocol.Errorf(protocol.InvalidConfig, format, args...)
}

// configError maps a config validation error to its Kafka error code.
func configError(err error) error {
	var refused *config.Error
	if !errors.As(err, &refused) {
		return err
	}
	if refused.Kind == config.InvalidRequest {
		return protocol.Errorf(protocol.InvalidRequest, "%s", refused.Message)
	}
	return protocol.Errorf(protocol.InvalidConfig, "%s", refused.Message)
}

// checkBrokerName refuses the configs of a node that is neither this one nor a
// registered broker.
func checkBrokerName(v *view, name string) error {
	if name == "" {
		return nil // all brokers
	}
	id, err := strconv.ParseInt(name, 10, 32)
	if err != nil {
		return protocol.Errorf(protocol.InvalidRequest, "Node id must be an integer, but it is: %s", name)
	}
	if plain := strconv.Itoa(int(id)); plain != name && len(v.img.Configs(metadata.ResourceBroker, name)) == 0 {
		return protocol.Errorf(protocol.InvalidRequest, "No broker would read the configs of %s. Write the id as %s.", name, plain)
	}
	if int32(id) != v.nodeID && v.img.Broker(int32(id)) == nil {
		return protocol.Errorf(protocol.InvalidRequest, "Unexpected broker id, expected %d, but received %s", v.nodeID, name)
	}
	return nil
}

// checkExists refuses the configs of topics that do not exist.
func checkExists(v *view, at metadata.ConfigResource) error {
	if at.Type == metadata.ResourceTopic && v.img.TopicByName(at.Name) == nil {
		return protocol.Errorf(protocol.UnknownTopicOrPartition, "The topic '%s' does not exist.", at.Name)
	}
	return nil
}

func sortedKeys(m map[string]string) []string { return slices.Sorted(maps.Keys(m)) }
