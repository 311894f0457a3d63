package runas

import (
	"fmt"

	"ottla/internal/acl"
	"ottla/internal/config"
	"ottla/internal/health"
	"ottla/internal/metadata"
	"ottla/internal/words"
)

// Findings names the settings without a user, and those whose user may not write to the target.
// So an operator learns of them before a record waits, and before a failover.
func Findings(img *metadata.Image, a *acl.Authorizer) (found []health.Finding) {
	if a == nil {
		return nil
	}
	var unknown, denied []Setting
	for s := range All(img) {
		if s.User == "" {
			unknown = append(unknown, s)
		} else if !a.Probe(s.Caller(), acl.Write, acl.Topic, s.Target) {
			denied = append(denied, s)
		}
	}
	if unknown != nil {
		found = append(found, finding(health.RunAsUnknown, unknown,
			"deliveries or dead letters are written without a check of anybody's rights",
			"if you want them, set "+config.RunAs+"=User:NAME on each topic and group"))
	}
	if denied != nil {
		found = append(found, finding(health.RunAsDenied, denied,
			"deliveries or dead letters wait, because their user may not write to the target",
			"give the user that right, or name another user in "+config.RunAs+" of the topic or group"))
	}
	return found
}

// maxNamed limits the settings in the text of a finding.
const maxNamed = 20

func finding(code health.Code, settings []Setting, message, remedy string) health.Finding {
	var texts []string
	for _, s := range settings {
		texts = append(texts, s.describe())
	}
	return health.Finding{Code: code, Message: message, Detail: words.List(texts, maxNamed), Remedy: remedy}
}

func (s Setting) describe() string {
	text := fmt.Sprintf("topic %s to %s", s.At.Name, s.Target)
	if s.At.Type == metadata.ResourceGroup {
		text = fmt.Sprintf("group %.249q to %.249s", s.At.Name, s.Target)
	}
	if s.User != "" {
		text += fmt.Sprintf(" as %.249s", s.Caller().Principal)
	}
	return text
}
