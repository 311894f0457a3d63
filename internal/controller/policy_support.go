package controller

import "ottla/internal/protocol"

// FeaturePolicies is registered by the brokers and controllers that enforce topic policies, the
// protection of topics and the quota of partitions. It is never finalized.
const FeaturePolicies = "ottla.policies"

// checkPolicySupport refuses a limit that a node would ignore.
func (v *view) checkPolicySupport(code protocol.Code, what string) error {
	if node := v.nodeWithout(FeaturePolicies); node != "" {
		return protocol.Errorf(code, "%s runs Apache Kafka or a release before 0.8.0, which would ignore %s. Upgrade or unregister it first.", node, what)
	}
	return nil
}
