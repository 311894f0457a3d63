package acl

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
)

var (
	escape   = strings.NewReplacer("%", "%25", ";", "%3B")
	unescape = strings.NewReplacer("%25", "%", "%3B", ";")
)

const moreGroups = "more-groups"

// Text returns a caller in the form User:ann;request=CreateTopics;host=10.0.0.7;group=billing;group=staff.
func (c Caller) Text() string {
	parts := []string{escape.Replace(c.Principal)}
	if c.Request != "" {
		parts = append(parts, "request="+escape.Replace(c.Request))
	}
	if c.Host.IsValid() {
		parts = append(parts, "host="+c.Host.WithZone("").String())
	}
	for name := range c.Groups.Names() {
		if GroupType+name != c.Principal {
			parts = append(parts, "group="+escape.Replace(name))
		}
	}
	if c.Groups.Incomplete() {
		parts = append(parts, moreGroups)
	}
	return strings.Join(parts, ";")
}

var errCallerText = errors.New("it must be a principal such as User:ann or Group:billing, optionally followed by ;host=ADDRESS and ;group=NAME")

// ParseCaller is the reverse of Text. The principal Group:NAME is a member of that group.
func ParseCaller(text string) (c Caller, err error) {
	parts := strings.Split(text, ";")
	c.Principal = unescape.Replace(parts[0])
	kind, name, _ := strings.Cut(c.Principal, ":")
	if kind == "" || name == "" {
		return c, errCallerText
	}
	var groups []string
	if strings.HasPrefix(c.Principal, GroupType) {
		groups = append(groups, name)
	}
	for _, part := range parts[1:] {
		switch key, value, _ := strings.Cut(part, "="); key {
		case "group":
			groups = append(groups, unescape.Replace(value))
		case "request":
			c.Request = unescape.Replace(value)
		case "host":
			if c.Host, err = netip.ParseAddr(value); err != nil {
				return c, errCallerText
			}
		case moreGroups:
		default:
			return c, errCallerText
		}
	}
	if c.Groups = NewGroups(groups...); slices.Contains(parts[1:], moreGroups) {
		c.Groups = c.Groups.AndUnknown()
	}
	return c, nil
}
