package security

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"ottla/internal/config"
	"ottla/internal/textfile"
)

// module is a login module of a JAAS configuration: class flag name=value … ;
type module struct {
	class   string
	options map[string]string
	line    int // where it begins in a file
}

// loginModules are the ends of the class names, by mechanism.
var loginModules = map[string]string{
	Plain: "PlainLoginModule", SCRAMSHA256: "ScramLoginModule", SCRAMSHA512: "ScramLoginModule", OAuthBearer: "OAuthBearerLoginModule",
	GSSAPI: "Krb5LoginModule",
}

// jaas returns the options of a mechanism: those of its sasl.jaas.config, or else
// those in ottla.jaas.file. They are nil if there are none.
func (in *inputs) jaas(mechanism string) (map[string]string, error) {
	const key = "sasl.jaas.config"
	prefix := in.prefix + strings.ToLower(mechanism) + "."
	if text, _ := in.value(prefix, key); text != "" {
		m, err := parseJAAS(text)
		if err == nil && !strings.HasSuffix(m.class, loginModules[mechanism]) {
			err = fmt.Errorf("%s needs Kafka's %s", mechanism, loginModules[mechanism])
		}
		if err != nil {
			return nil, fmt.Errorf("%s%s: %w", prefix, key, err)
		}
		return m.options, nil
	}
	if file, _ := in.value("", "ottla.jaas.file"); file != "" {
		own := strings.TrimPrefix(in.prefix, "listener.name.") + "KafkaServer"
		options, err := readJAASFile(in.readFile, file, in.node.static.Security.JavaProperties, mechanism, own, "KafkaServer")
		if err != nil {
			return nil, fmt.Errorf("ottla.jaas.file %s: %w", file, err)
		}
		return options, nil
	}
	if in.settings("")(key) != "" && loginModules[mechanism] != "" {
		return nil, fmt.Errorf("%s has no effect without listener and mechanism; write %s%s", key, prefix, key)
	}
	return nil, nil
}

// readJAASFile returns the options of a mechanism in the first of the sections that exists.
func readJAASFile(read readFile, file string, java map[string]config.Secret, mechanism string, names ...string) (map[string]string, error) {
	text, err := read(file)
	if err == nil {
		text, err = textfile.Decode(text)
	}
	if err != nil {
		return nil, err
	}
	sections, err := parseJAASFile(string(text))
	first := slices.IndexFunc(names, func(name string) bool { return sections[name] != nil })
	for _, m := range sections[names[max(first, 0)]] {
		if strings.HasSuffix(m.class, loginModules[mechanism]) {
			return m.options, cmp.Or(m.checkUnicode(mechanism), m.expand(java))
		}
	}
	return nil, err
}

// checkUnicode refuses names and passwords in a code page. The options of Kerberos are bytes,
// as in a keytab, and the stored login of a mirror may have them.
func (m module) checkUnicode(mechanism string) error {
	for option, value := range m.options {
		if mechanism != GSSAPI && !utf8.ValidString(option+"="+value) {
			return fmt.Errorf("line %d: in the login module that begins here, %w", m.line, textfile.ErrNotUTF8)
		}
	}
	return nil
}

// expand replaces ${name} in the values by Java's system properties. Java does so in a
// file, but not in sasl.jaas.config. ${{text}} stays.
func (m module) expand(properties map[string]config.Secret) error {
	placeholder := regexp.MustCompile(`(?s)\$\{\{.*?(?:\}\}|$)|\$\{[^}]*\}`)
	for _, option := range slices.Sorted(maps.Keys(m.options)) {
		text, known := m.options[option], true
		m.options[option] = placeholder.ReplaceAllStringFunc(text, func(s string) string {
			switch {
			case s[2] == '{':
				return s
			case s == "${/}":
				return string(filepath.Separator)
			}
			value, ok := properties[s[2:len(s)-1]]
			known = known && ok
			return string(value)
		})
		if !known || text != "" && m.options[option] == "" {
			return fmt.Errorf("the option %s has a placeholder ${NAME} without a value; add -DNAME=VALUE to KAFKA_OPTS", option)
		}
	}
	return nil
}

// parseJAAS reads exactly one module. Errors never quote the text, which has
// passwords.
func parseJAAS(text string) (module, error) {
	s := scanner{text}
	m, err := s.module()
	s.skip()
	if err == nil && s.rest != "" {
		err = errors.New("there must be exactly one login module")
	}
	return m, err
}

// parseJAASFile reads sections of the form name { modules };
func parseJAASFile(text string) (map[string][]module, error) {
	s, sections := scanner{text}, map[string][]module{}
	for s.skip(); s.rest != ""; s.skip() {
		name, ok := s.text()
		if !ok || !s.take("{") {
			return nil, errors.New("a section must begin with its name and {")
		}
		if sections[name] != nil {
			return nil, errors.New("two sections have the same name")
		}
		for !s.take("}") {
			line := 1 + strings.Count(text[:len(text)-len(s.rest)], "\n")
			m, err := s.module()
			if err != nil {
				return nil, err
			}
			m.line = line
			sections[name] = append(sections[name], m)
		}
		s.take(";")
	}
	return sections, nil
}

// scanner splits text as Java's StreamTokenizer does for Kafka, with two
// exceptions. A single slash and an unclosed quote are errors: Java silently cuts
// a password there.
type scanner struct{ rest string }

func (s *scanner) module() (module, error) {
	class, _ := s.text()
	flag, _ := s.text()
	if !slices.Contains([]string{"required", "requisite", "sufficient", "optional"}, strings.ToLower(flag)) {
		return module{}, errors.New(`a login module must begin with its class and the word "required"`)
	}
	m := module{class: class, options: map[string]string{}}
	for !s.take(";") {
		if s.rest == "" {
			return module{}, errors.New("a login module must end with a semicolon")
		}
		name, named := s.text()
		assigned := s.take("=")
		value, valued := s.text()
		if !named || !assigned || !valued {
			return module{}, fmt.Errorf(`what follows the first %d options is not of the form name="value"; put names and values in quotes`, len(m.options))
		}
		m.options[name] = value
	}
	return m, nil
}

// skip passes white space and comments.
func (s *scanner) skip() {
	for {
		switch s.rest = strings.TrimLeftFunc(s.rest, func(r rune) bool { return r <= ' ' }); {
		case strings.HasPrefix(s.rest, "//"):
			_, s.rest, _ = strings.Cut(s.rest, "\n")
		case strings.HasPrefix(s.rest, "/*"):
			_, s.rest, _ = strings.Cut(s.rest[2:], "*/")
		default:
			return
		}
	}
}

func (s *scanner) take(sign string) (found bool) {
	s.skip()
	s.rest, found = strings.CutPrefix(s.rest, sign)
	return found
}

// text reads a word or a quoted string.
func (s *scanner) text() (string, bool) {
	for _, quote := range []string{`"`, "'"} {
		if s.take(quote) {
			return s.quoted(quote[0])
		}
	}
	n := 0
	for ; n < len(s.rest); n++ {
		c := s.rest[n]
		letter := c|0x20 >= 'a' && c|0x20 <= 'z' || c == '_' || c == '$' || c >= 0x80
		if !letter && (n == 0 || strings.IndexByte("0123456789.-", c) < 0) {
			break
		}
	}
	word := s.rest[:n]
	s.rest = s.rest[n:]
	return word, n > 0
}

func (s *scanner) quoted(quote byte) (string, bool) {
	var b strings.Builder
	for s.rest != "" && s.rest[0] != '\n' && s.rest[0] != '\r' {
		c := s.rest[0]
		switch s.rest = s.rest[1:]; {
		case c == quote:
			return b.String(), true
		case c == '\\' && s.rest != "":
			b.WriteString(s.escaped())
		default:
			b.WriteByte(c)
		}
	}
	return "", false
}

// escaped reads what follows a backslash: an octal number up to 377, or one byte.
func (s *scanner) escaped() string {
	code, n := rune(0), 0
	for ; n < min(3, len(s.rest)) && s.rest[n]-'0' < 8 && code < 0o40; n++ {
		code = code*8 + rune(s.rest[n]-'0')
	}
	first := s.rest[:1]
	if s.rest = s.rest[max(n, 1):]; n > 0 {
		return string(code)
	}
	if i := strings.Index("abfnrtv", first); i >= 0 {
		return "\a\b\f\n\r\t\v"[i : i+1]
	}
	return first
}
