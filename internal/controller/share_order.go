package controller

import (
	"slices"

	"ottla/internal/config"
	"ottla/internal/health"
	"ottla/internal/metadata"
	"ottla/internal/words"
)

// FeatureShareOrder is registered by the brokers that keep the keys of a share group in order. It is never finalized.
const FeatureShareOrder = "ottla.share.order"

// brokersWithoutShareOrder returns the brokers beside the node self that would ignore config.ShareOrder.
func brokersWithoutShareOrder(img *metadata.Image, self int32) (ids []int32) {
	for b := range img.Brokers() {
		if b.ID != self && !hasFeature(b, FeatureShareOrder) {
			ids = append(ids, b.ID)
		}
	}
	return ids
}

// checkShareOrder refuses an order of keys that a broker would ignore.
func checkShareOrder(v *view, at metadata.ConfigResource, name, value string) error {
	if at.Type != metadata.ResourceGroup || name != config.ShareOrder || !config.OrdersByKey(value) {
		return nil
	}
	if ids := brokersWithoutShareOrder(v.img, v.nodeID); len(ids) > 0 {
		return invalidConfig("Broker %d runs a release that would ignore %s. Upgrade or unregister it first.", ids[0], name)
	}
	return nil
}

// ShareOrderWarnings names the groups whose order a broker ignores. Such a broker is not refused
// when it joins later, because the way back to Kafka must stay open.
func ShareOrderWarnings(img *metadata.Image, self int32) []health.Finding {
	const maxNamed = 20
	ids := brokersWithoutShareOrder(img, self)
	if len(ids) == 0 {
		return nil
	}
	var groups []string
	for at, configs := range img.AllConfigs() {
		if at.Type == metadata.ResourceGroup && config.OrdersByKey(configs[config.ShareOrder]) {
			groups = append(groups, at.Name)
		}
	}
	if len(groups) == 0 {
		return nil
	}
	slices.Sort(groups)
	return []health.Finding{{
		Code:    health.ShareOrderIgnored,
		Message: "share groups may get the records of a key out of order from " + health.Nodes("broker", ids) + ", where Apache Kafka or an older release runs",
		Remedy:  "upgrade or unregister those brokers, or stop the members of the groups",
		Detail:  "groups with " + config.ShareOrder + "=key: " + words.List(groups, maxNamed),
	}}
}
