package config

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"ottla/internal/textfile"
)

const referenceSyntax = `\$\{([^}:]*):(?:([^}:]*):)?([^}]*)\}`

func commaList(text string) (items []string) {
	for item := range strings.SplitSeq(text, ",") {
		if item = trim(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}

// Provide resolves the references to config providers in a client's properties, by Env
// and ReadFile.
func (s Sources) Provide(properties []Property) error {
	all := map[string]setting{}
	for _, p := range properties {
		all[p.Name] = setting{value: p.Value}
	}
	if fail := provide(all, &s); fail != nil {
		return fail
	}
	for i, p := range properties {
		properties[i].Value = all[p.Name].value
	}
	return nil
}

// provide replaces references of the form ${provider:[path:]key} in the values set
// at the start (KIP-421). Values that clients alter are never resolved: they could
// read any file.
func provide(static map[string]setting, s *Sources) (fail *Error) {
	providers := commaList(static["config.providers"].value)
	if len(providers) == 0 {
		return nil
	}
	reference := regexp.MustCompile(referenceSyntax)
	for _, name := range sortedNames(static) {
		set := static[name]
		set.value = reference.ReplaceAllStringFunc(set.value, func(text string) string {
			m := reference.FindStringSubmatch(text)
			if !slices.Contains(providers, m[1]) {
				return text
			}
			option := func(name string) string { return trim(static["config.providers."+m[1]+"."+name].value) }
			value, err := s.provided(option, m[2], m[3])
			if err != nil {
				fail = cmp.Or(fail, &Error{Name: name, Where: set.where, Message: name + " refers to " + text + ": " + err.Error()})
			}
			return value
		})
		static[name] = set
	}
	return fail
}

// provided does what one of Kafka's three provider classes does.
func (s *Sources) provided(option func(string) string, path, key string) (string, error) {
	switch strings.TrimPrefix(option("class"), "org.apache.kafka.common.config.provider.") {
	case "EnvVarConfigProvider":
		return s.variable(key, cmp.Or(option("param.allowlist.pattern"), ".*"))
	case "DirectoryConfigProvider":
		return s.readWithin(filepath.Join(path, key), commaList(option("param.allowed.paths")), textfile.DecodeUnicode)
	case "FileConfigProvider":
		content, err := s.readWithin(path, commaList(option("param.allowed.paths")), textfile.Decode)
		if err != nil {
			return "", err
		}
		all, err := ParseProperties(content)
		if i := slices.IndexFunc(all, func(p Property) bool { return p.Name == key }); i >= 0 {
			return all[i].Value, nil
		}
		return "", cmp.Or(err, errors.New("the file has no such key"))
	}
	return "", errors.New("the provider's class must be Kafka's EnvVarConfigProvider, FileConfigProvider or DirectoryConfigProvider")
}

func (s *Sources) variable(name, allowlist string) (string, error) {
	allowed, err := regexp.Compile("^(?:" + allowlist + ")$")
	value, ok := lookupEnv(s.Env, name)
	switch {
	case err != nil || regexp.MustCompile(`\[[^\]]*(?:\[|&&)`).MatchString(allowlist):
		return "", errors.New("the provider's allowlist.pattern must be RE2, without nested character classes")
	case !allowed.MatchString(name):
		return "", errors.New("the provider's allowlist.pattern does not match the variable")
	case !ok:
		return "", errors.New("the variable is not set")
	}
	return value, nil
}

func (s *Sources) readWithin(file string, allowed []string, decode func([]byte) ([]byte, error)) (string, error) {
	if len(allowed) > 0 && !slices.ContainsFunc(allowed, func(dir string) bool {
		rest, err := filepath.Rel(dir, file)
		return err == nil && filepath.IsLocal(rest)
	}) {
		return "", errors.New("the file is outside the provider's allowed.paths")
	}
	return s.read(file, decode)
}

func (s *Sources) read(file string, decode func([]byte) ([]byte, error)) (string, error) {
	if s.ReadFile == nil {
		return "", errors.New("files cannot be read here")
	}
	content, err := s.ReadFile(file)
	if err != nil {
		return "", err
	}
	if content, err = decode(content); err != nil {
		return "", fmt.Errorf("%s: %w", file, err)
	}
	return string(content), nil
}

// checkLiteral refuses an altered value with a reference that Kafka would resolve. Its
// text would become the password.
func (v *values) checkLiteral(name string, changes map[string]string) *Error {
	if !strings.Contains(changes[name], "${") {
		return nil
	}
	providers := commaList(v.static["config.providers"].value + "," + changes["config.providers"])
	for _, m := range regexp.MustCompile(referenceSyntax).FindAllStringSubmatch(changes[name], -1) {
		if slices.Contains(providers, m[1]) {
			return refusal(name, name+" refers to the config provider "+m[1]+", which Ottla asks only at the start; give the value itself")
		}
	}
	return nil
}

// checkPlaceholders refuses a secret with a ${…} that no provider will resolve. Everybody who has seen the
// settings would know that secret. It must run before provide, whose results may be any text.
func checkPlaceholders(static map[string]setting) *Error {
	providers := commaList(static["config.providers"].value)
	for _, name := range sortedNames(static) {
		if !IsPassword(name) {
			continue
		}
		for _, m := range regexp.MustCompile(`\$\{([^}:]*)(:?)[^}]*\}`).FindAllStringSubmatch(static[name].value, -1) {
			if m[2] == "" || !slices.Contains(providers, m[1]) {
				return &Error{Name: name, Where: static[name].where, Message: name + " has a ${…} that none of config.providers resolves, " +
					"so that text would be the secret. Declare the provider. If the text is the secret, give it through a provider"}
			}
		}
	}
	return nil
}
