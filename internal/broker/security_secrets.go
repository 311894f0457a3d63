package broker

import (
	"fmt"
	"strings"

	"ottla/internal/config"
	"ottla/internal/health"
	"ottla/internal/metadata"
)

// requireSecrets refuses a start with an altered secret that cannot be decrypted. The static
// value may have users that the altered one has removed.
func (n *Node) requireSecrets(img *metadata.Image) error {
	_, unreadable := n.security.CheckSecrets(n.alteredForNode(img))
	if len(unreadable) == 0 || n.static.Security.SkipUnreadable {
		return nil
	}
	return &config.Error{
		Name: "ottla.config.encryption.keys",
		Message: "the altered configs " + strings.Join(unreadable, ", ") + " cannot be decrypted. Add their key to ottla.config.encryption.keys. " +
			"If the key is lost, start with ottla.config.encryption.skip.unreadable=true and alter those configs again",
	}
}

// warnOfSecrets tells the log and health of altered secrets that are exposed, or not in force.
func (n *Node) warnOfSecrets(img *metadata.Image) {
	var warnings []health.Finding
	warn := func(code health.Code, names []string, problem, remedy string) {
		if len(names) == 0 {
			return
		}
		w := health.Finding{
			Code:    code,
			Node:    new(n.static.NodeID),
			Message: fmt.Sprintf("node %d %s", n.static.NodeID, problem),
			Detail:  strings.Join(names, ", "),
			Remedy:  remedy,
		}
		n.env.Log.Warn(w.Message, "configs", w.Detail, "remedy", w.Remedy)
		warnings = append(warnings, w)
	}
	asText, unreadable := n.security.CheckSecrets(n.alteredForNode(img))
	warn(health.SecretsNotEncrypted, asText, "has altered secrets that are stored unencrypted in the metadata log",
		"set ottla.config.encryption.keys on all nodes, then change the secrets")
	warn(health.SecretsUnreadable, unreadable, "cannot decrypt altered secrets, so they are not in force",
		"give all nodes the same ottla.config.encryption.keys, then alter the configs again")
	n.SetWarnings("secrets", warnings)
}
