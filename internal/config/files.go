package config

import (
	"regexp"
	"strings"
)

// Files returns the files that the static configuration names for the node to read: key
// stores, JAAS files, keytabs, keys and tokens.
func (b *Broker) Files() (files []string) {
	for _, name := range sortedNames(b.values.static) {
		switch value := trim(b.values.static[name].value); {
		case strings.HasSuffix(name, ".location"), strings.HasSuffix(name, ".file"):
			files = append(files, value)
		case strings.HasSuffix(name, ".endpoint.url") && strings.HasPrefix(value, "file:"):
			files = append(files, strings.TrimPrefix(value, "file:"))
		case strings.HasSuffix(name, "sasl.jaas.config"):
			for _, option := range regexp.MustCompile(`(?:\.location|keyTab)="([^"]*)`).FindAllStringSubmatch(value, -1) {
				files = append(files, option[1])
			}
		}
	}
	for _, name := range []string{"AWS_WEB_IDENTITY_TOKEN_FILE", "AZURE_FEDERATED_TOKEN_FILE"} {
		if token, ok := b.Bucket.Variables[name]; ok {
			files = append(files, string(token))
		}
	}
	return files
}
