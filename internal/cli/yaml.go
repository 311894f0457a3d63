package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"

	"go.yaml.in/yaml/v3"
)

// toYAML converts JSON to YAML. It keeps names, their order, and all digits of numbers.
func toYAML(text []byte) ([]byte, error) {
	tokens := json.NewDecoder(bytes.NewReader(text))
	tokens.UseNumber()
	doc, err := yamlNode(tokens)
	if err != nil {
		return nil, err
	}
	var b bytes.Buffer
	e := yaml.NewEncoder(&b)
	e.SetIndent(2)
	err = errors.Join(e.Encode(doc), e.Close())
	return b.Bytes(), err
}

// yamlNode reads one value. A parser of YAML would refuse or change some characters in JSON's strings.
func yamlNode(tokens *json.Decoder) (*yaml.Node, error) {
	token, err := tokens.Token()
	n := &yaml.Node{Kind: yaml.ScalarNode}
	switch token := token.(type) {
	case json.Delim:
		if n.Kind = yaml.SequenceNode; token == '{' {
			n.Kind = yaml.MappingNode
		}
		for tokens.More() {
			child, err := yamlNode(tokens)
			if err != nil {
				return nil, err
			}
			n.Content = append(n.Content, child)
		}
		_, err = tokens.Token()
	case string:
		n.SetString(token)
		if ambiguousYAML().MatchString(token) || strings.ContainsAny(token, "\t\u0085\u2028\u2029") {
			n.Style = yaml.DoubleQuotedStyle
		}
	case nil:
		n.Value = "null"
	default:
		n.Value = fmt.Sprint(token)
	}
	return n, err
}

// ambiguousYAML matches the strings that the encoder may leave without quotes, and a reader may take for something else.
var ambiguousYAML = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?is)^(` + strings.Join([]string{
		`y|n|yes|no|on|off|=|<<`, // words of YAML 1.1
		`[-+]?(\d[\d_:]*\.?|\.)[\d_]*(e[-+]?\d+)?`,
		`[-+]?0[box][\da-f_]+`,
		`\d{4}-\d\d?-\d\d?([t ].*)?`,
		`\s.*`, // a block that begins so loses its indentation
	}, "|") + `)$`)
})
