package mirror

import (
	"fmt"
	"slices"
)

// sourceDefaults has the topics that get a deleting config from the source's brokers, by that config.
// The mirror sets it on those topics here, so a tool that knows the topics from the source takes it for a difference.
type sourceDefaults map[sourceDefault][]string

type sourceDefault struct{ name, value string }

// notices names the configs whose removal would delete records. here has the defaults of this cluster.
func (d sourceDefaults) notices(here, overrides map[string]string) (notices []string) {
	for c, topics := range d {
		if _, overridden := overrides[c.name]; overridden || keepingBoth(c.name, here[c.name], c.value) == here[c.name] {
			continue
		}
		notices = append(notices, fmt.Sprintf("%s=%.80s is a default of the source's brokers, and this cluster's default is %s. So the mirror sets it on topics such as %s (%d in all). "+
			"Records would be deleted if a tool such as Terraform removed it: give this cluster the same default, or add the config to the tool's files",
			c.name, c.value, here[c.name], slices.Min(topics), len(topics)))
	}
	slices.Sort(notices)
	return notices[:min(len(notices), len(deleting))]
}

func (s *Service) defaultNotices(v view, sv *survey) []string {
	return sv.defaults.notices(s.effective(v.img, nil), v.Configs)
}
