package security

import (
	"cmp"
	"encoding/asn1"
	"encoding/hex"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"ottla/internal/pattern"
)

// keywords are the attributes that RFC 2253 has words for.
var keywords = map[string]string{
	"2.5.4.3": "CN", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.9": "STREET", "2.5.4.10": "O", "2.5.4.11": "OU",
	"0.9.2342.19200300.100.1.25": "DC", "0.9.2342.19200300.100.1.1": "UID",
}

// attributeSET is a relative distinguished name. The suffix is for encoding/asn1.
type attributeSET []struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

// distinguishedName writes the subject of a certificate as Java's X500Principal
// does, so that existing ACLs match. Package pkix would reorder the attributes.
func distinguishedName(subject []byte) (string, error) {
	var sets []attributeSET
	if !unmarshals(subject, &sets) || len(sets) == 0 {
		return "", errors.New("the certificate has no subject")
	}
	var parts []string
	for _, set := range slices.Backward(sets) {
		var attributes []string
		for _, a := range set {
			keyword, value := keywords[a.Type.String()], "#"+hex.EncodeToString(a.Value.FullBytes)
			if text := ""; keyword != "" && unmarshals(a.Value.FullBytes, &text) {
				value = escapeValue(text)
			}
			attributes = append(attributes, cmp.Or(keyword, a.Type.String())+"="+value)
		}
		parts = append(parts, strings.Join(attributes, "+"))
	}
	return strings.Join(parts, ","), nil
}

func escapeValue(value string) string {
	from, to := len(value)-len(strings.TrimLeft(value, " \r")), len(strings.TrimRight(value, " \r"))
	var b strings.Builder
	for i, c := range []byte(value) {
		switch {
		case c == 0:
			b.WriteString(`\00`)
			continue
		case i < from, i >= to, strings.IndexByte(`,=+<>#;"\`, c) >= 0:
			b.WriteByte('\\')
		}
		b.WriteByte(c)
	}
	return b.String()
}

// mappingRules is ssl.principal.mapping.rules (KIP-371).
type mappingRules []mappingRule

type mappingRule struct {
	pattern  *regexp.Regexp // nil: DEFAULT
	part     *regexp.Regexp // pattern without anchors
	template string         // for Regexp.Expand
	toCase   string         // L, U or empty
}

// parseRules reads a list of DEFAULT and RULE:pattern/replacement/[LU].
func parseRules(text string) (rules mappingRules, err error) {
	syntax := regexp.MustCompile(`^\s*(?:(DEFAULT)|RULE:((?:\\.|[^\\/])*)/((?:\\.|[^\\/])*)/([LU]?))\s*(?:,\s*|$)`)
	for text = cmp.Or(text, "DEFAULT"); text != ""; {
		m := syntax.FindStringSubmatch(text)
		if m == nil {
			return nil, fmt.Errorf("%q is neither DEFAULT nor RULE:pattern/replacement/", text)
		}
		text = text[len(m[0]):]
		rule := mappingRule{toCase: m[4]}
		if m[1] == "" {
			if err := rule.compile(m[2], m[3]); err != nil {
				return nil, fmt.Errorf("RULE:%s/%s/: %w", m[2], m[3], err)
			}
		}
		rules = append(rules, rule)
	}
	return rules, nil
}

// compile refuses a rule that would give other names than in Kafka.
func (r *mappingRule) compile(expr, replacement string) (err error) {
	if err = pattern.CheckJava(expr); err != nil {
		return err
	}
	if r.pattern, err = regexp.Compile("^(?:" + expr + ")$"); err != nil {
		return err
	}
	r.part = regexp.MustCompile(expr) // it was checked
	if r.template, err = template(replacement, r.part); err != nil {
		return err
	}
	if literal := r.part.ExpandString(nil, r.template, "", nil); len(literal) > 0 && pattern.MatchesAgain(expr) {
		return errors.New("the pattern also matches the empty end of a name, so Kafka writes the replacement twice; begin it with ^")
	}
	return nil
}

// template converts a replacement from Java's syntax to Go's. A reference takes as
// many digits as name a group. If none do, it is text.
func template(java string, re *regexp.Regexp) (converted string, err error) {
	groups := re.NumSubexp()
	converted = regexp.MustCompile(`\\.|\$\{\w+\}|\$\d*`).ReplaceAllStringFunc(java, func(s string) string {
		switch {
		case s[0] == '\\':
			return strings.ReplaceAll(s[1:], "$", "$$")
		case s == "$", groups == 0 && s[1] != '0', s[1] == '{' && re.SubexpIndex(s[2:len(s)-1]) < 0:
			err = fmt.Errorf("%s names no group of the pattern", s)
			return s
		case s[1] == '{':
			return s
		}
		group, end := 0, 1
		for ; end < len(s) && group*10+int(s[end]-'0') <= groups; end++ {
			group = group*10 + int(s[end]-'0')
		}
		if end == 1 {
			return "$" + s
		}
		return fmt.Sprintf("${%d}%s", group, s[end:])
	})
	return converted, err
}

// apply returns the user name by the first rule that matches the whole name. As in Kafka
// the pattern is then searched again, and may replace only parts.
func (rules mappingRules) apply(name string) (string, error) {
	for _, r := range rules {
		if r.pattern == nil {
			return name, nil
		}
		if strings.ContainsAny(name, pattern.NotAsJava) {
			return "", fmt.Errorf("%+q has a character that ssl.principal.mapping.rules would not match as in Kafka", name)
		}
		if !r.pattern.MatchString(name) {
			continue
		}
		switch user := r.part.ReplaceAllString(name, r.template); {
		case user == "":
			return "", fmt.Errorf("ssl.principal.mapping.rules give %s an empty name", name)
		case r.toCase == "L":
			return toLower(user), nil
		case r.toCase == "U":
			return toUpper("ssl.principal.mapping.rules", user)
		default:
			return user, nil
		}
	}
	return "", fmt.Errorf("none of ssl.principal.mapping.rules matches %s", name)
}

// toLower has Unicode's special cases, as Java does. strings.ToLower makes admin of ADMİN.
func toLower(name string) string {
	if strings.Contains(name, "Σ") {
		name = regexp.MustCompile(`(\pL)Σ(\PL|$)`).ReplaceAllString(name, "${1}ς$2")
	}
	return strings.ToLower(strings.ReplaceAll(name, "İ", "i\u0307"))
}

// toUpper refuses the rare letters, other than ß, of which Java makes several.
func toUpper(key, name string) (string, error) {
	upper := strings.ToUpper(strings.ReplaceAll(name, "ß", "SS"))
	if strings.ContainsFunc(upper, func(r rune) bool { return unicode.In(r, unicode.Ll, unicode.Lt) }) {
		return "", fmt.Errorf("%s: %q has a letter that becomes several letters in upper case, which Ottla does not support", key, name)
	}
	return upper, nil
}
