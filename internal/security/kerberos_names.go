package security

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"ottla/internal/kerberos"
	"ottla/internal/pattern"
)

// localRules is sasl.kerberos.principal.to.local.rules.
type localRules []localRule

// localRule is DEFAULT, or RULE:[components:format](match)s/from/to/g/L with an optional end.
type localRule struct {
	defaultRealm string // only of DEFAULT
	components   int
	format       string
	match, from  *regexp.Regexp // each may be nil
	to           string         // for Regexp.Expand
	everywhere   bool
	toCase       string // L, U or empty
}

// parameter is the realm ($0) or a component in a format.
var parameter = regexp.MustCompile(`\$\d*`)

func parseLocalRules(texts []string, defaultRealm string) (rules localRules, err error) {
	for _, text := range texts {
		rule := localRule{defaultRealm: defaultRealm}
		if text != "DEFAULT" {
			if rule, err = parseLocalRule(text); err != nil {
				return nil, fmt.Errorf("%s: %w", text, err)
			}
		}
		rules = append(rules, rule)
	}
	return rules, nil
}

// parseLocalRule refuses a rule that would give other names than in Kafka, or that fails there when it is used.
func parseLocalRule(text string) (r localRule, err error) {
	m := regexp.MustCompile(`^RULE:\[(\d{1,9}):([^\]]*)\](\([^)]*\))?(s/([^/]*)/([^/]*)/(g?))?/?([LU]?)$`).FindStringSubmatch(text)
	if m == nil {
		return r, errors.New("it is neither DEFAULT nor RULE:[n:format](pattern)s/pattern/replacement/")
	}
	r = localRule{format: m[2], everywhere: m[7] != "", toCase: m[8]}
	r.components, _ = strconv.Atoi(m[1]) // it has only digits
	for _, p := range parameter.FindAllString(r.format, -1) {
		if n, err := strconv.Atoi(p[1:]); err != nil || n > r.components {
			return r, fmt.Errorf("%s is neither the realm, $0, nor a component", p)
		}
	}
	if m[3] != "" {
		if r.match, err = compileAsJava(m[3][1:len(m[3])-1], "^(?:%s)$"); err != nil {
			return r, err
		}
	}
	if m[4] != "" {
		err = r.compileReplacement(m[5], m[6])
	}
	return r, err
}

func compileAsJava(expr, format string) (*regexp.Regexp, error) {
	if err := pattern.CheckJava(expr); err != nil {
		return nil, err
	}
	return regexp.Compile(fmt.Sprintf(format, expr))
}

func (r *localRule) compileReplacement(from, to string) (err error) {
	if r.from, err = compileAsJava(from, "%s"); err != nil {
		return err
	}
	for _, s := range regexp.MustCompile(`\\.?|\$\d`).FindAllString(to, -1) {
		if s == `\` || s[0] == '$' && int(s[1]-'0') > r.from.NumSubexp() {
			return fmt.Errorf("%s in the replacement names no group of the pattern", s)
		}
	}
	if r.to, err = template(to, r.from); err != nil {
		return err
	}
	if r.everywhere && len(r.from.ExpandString(nil, r.to, "", nil)) > 0 && pattern.MatchesAgain(from) {
		return errors.New("the pattern also matches the empty text after a match, so Kafka writes the replacement twice; remove the g")
	}
	return nil
}

// apply returns the user name by the first rule that fits.
func (rules localRules) apply(p kerberos.Principal) (string, error) {
	parts := append([]string{p.Realm}, p.Components...)
	odd := func(s string) bool {
		return s == "" || !utf8.ValidString(s) || strings.ContainsAny(s, "/@"+pattern.NotAsJava)
	}
	if len(parts) < 2 || len(parts) > 3 || slices.ContainsFunc(parts, odd) {
		return "", fmt.Errorf("the principal %+.100q is not of the form NAME@REALM or SERVICE/HOST@REALM", p)
	}
	for _, r := range rules {
		switch user, ok := r.apply(parts); {
		case !ok:
		case user == "" || strings.ContainsAny(user, "/@"):
			return "", fmt.Errorf("%s turn %.100q into %.100q; a user name must not be empty or have / or @", localRulesKey, p, user)
		case r.toCase == "L":
			return toLower(user), nil
		case r.toCase == "U":
			return toUpper(localRulesKey, user)
		default:
			return user, nil
		}
	}
	return "", fmt.Errorf("none of %s fits %.100q; DEFAULT takes only the default realm, so add a RULE for another", localRulesKey, p)
}

// apply takes the realm and the components.
func (r *localRule) apply(parts []string) (user string, ok bool) {
	if r.defaultRealm != "" {
		return parts[1], parts[0] == r.defaultRealm
	}
	if len(parts)-1 != r.components {
		return "", false
	}
	user = parameter.ReplaceAllStringFunc(r.format, func(p string) string {
		n, _ := strconv.Atoi(p[1:]) // it was checked
		return parts[n]
	})
	switch {
	case r.match != nil && !r.match.MatchString(user):
		return "", false
	case r.from == nil:
		return user, true
	case r.everywhere:
		return r.from.ReplaceAllString(user, r.to), true
	}
	if at := r.from.FindStringSubmatchIndex(user); at != nil {
		user = string(r.from.ExpandString([]byte(user[:at[0]]), r.to, user, at)) + user[at[1]:]
	}
	return user, true
}
