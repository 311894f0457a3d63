package client

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"ottla/internal/config"
)

// securitySynonyms maps librdkafka's security settings to Java's.
var securitySynonyms = map[string]string{
	"sasl.mechanisms":                "sasl.mechanism",
	"ssl.ca.location":                "ssl.truststore.location",
	"ssl.ca.pem":                     "ssl.truststore.certificates",
	"ssl.key.pem":                    "ssl.keystore.key",
	"ssl.certificate.pem":            "ssl.keystore.certificate.chain",
	"sasl.oauthbearer.client.id":     "sasl.oauthbearer.client.credentials.client.id",
	"sasl.oauthbearer.client.secret": "sasl.oauthbearer.client.credentials.client.secret",
}

// clientSecurityKeys are the security settings that a broker does not have.
var clientSecurityKeys = []string{
	"sasl.mechanism", "sasl.username", "sasl.password", "sasl.oauthbearer.method", "ssl.key.location", "ssl.certificate.location",
	"sasl.kerberos.keytab", "sasl.kerberos.principal", config.SSOLoginRedirect,
}

// IsSecurityProperty reports whether a setting is one of TLS or SASL.
func IsSecurityProperty(name string) bool {
	return strings.HasPrefix(name, "sasl.") || strings.HasPrefix(name, "ssl.") || strings.HasPrefix(name, config.SSOPrefix) ||
		name == "ottla.oauthbearer.allow.http" || name == "ottla.kerberos.config.file"
}

// setSecurity refuses an unknown name, which may ask for a protection.
func (p Properties) setSecurity(name, value string) error {
	name = cmp.Or(securitySynonyms[name], name)
	if _, ok := config.Lookup(config.ScopeBroker, name); !ok && !slices.Contains(clientSecurityKeys, name) {
		return fmt.Errorf("property %s is not supported%s", name, suggestProperty(name))
	}
	p[name] = value
	return nil
}

// Redacted returns the settings without their secrets.
func (p Properties) Redacted() Properties {
	shown := maps.Clone(p)
	for name := range p {
		if k, _ := config.Lookup(config.ScopeBroker, name); k.Sensitive || name == "sasl.password" || name == RegistryUser || name == RegistryToken {
			shown[name] = "[hidden]"
		}
	}
	return shown
}

// MakePathsAbsolute lets the settings name the same files from any working directory.
func (p Properties) MakePathsAbsolute() error {
	for name, value := range p {
		path, isURL := strings.CutPrefix(value, "file:")
		isURL = isURL && strings.HasSuffix(name, ".url")
		isFile := strings.HasSuffix(name, ".location") || strings.HasSuffix(name, ".keytab") || strings.HasSuffix(name, ".file")
		if !isURL && !isFile || path == "" || path[0] == '/' {
			continue
		}
		path, err := filepath.Abs(path)
		switch {
		case err != nil:
			return fmt.Errorf("%s: %w", name, err)
		case isURL && path[0] == '/':
			path = (&url.URL{Scheme: "file", Path: path}).String()
		case isURL: // it begins with a drive
			path = "file:" + filepath.ToSlash(path)
		}
		p[name] = path
	}
	return nil
}
