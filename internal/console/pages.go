package console

import (
	"net/http"
	"strconv"
	"strings"
)

// pages lists all pages. The first one of each section is in the menu.
var pages = []struct {
	path, section string
	fill          func(*visit)
}{
	{"{$}", "Overview", (*visit).overview},
	{"topics", "Topics", (*visit).topics},
	{"topic", "Topics", (*visit).topicMessages},
	{"topic/key", "Topics", (*visit).topicKey},
	{"topic/partitions", "Topics", (*visit).topicPartitions},
	{"topic/config", "Topics", (*visit).topicConfig},
	{"topic/clients", "Topics", (*visit).topicClients},
	{"groups", "Groups", (*visit).groups},
	{"group", "Groups", (*visit).group},
	{"group/letters", "Groups", (*visit).groupLetters},
	{"schemas", "Schemas", (*visit).schemas},
	{"subject", "Schemas", (*visit).subject},
	{"transactions", "Transactions", (*visit).transactions},
	{"transaction", "Transactions", (*visit).transaction},
	{"cluster", "Cluster", (*visit).brokers},
	{"broker", "Cluster", (*visit).broker},
	{"access", "Access", (*visit).access},
	{"acl", "Access", (*visit).editACL},
	{"user", "Access", (*visit).editUser},
	{"node", "Node", (*visit).node},
	{"mirrors", "Mirrors", (*visit).mirrors},
	{"mirror", "Mirrors", (*visit).mirror},
}

// sections returns the menu.
func sections(current string) (menu []link) {
	for i, p := range pages {
		if i == 0 || pages[i-1].section != p.section {
			menu = append(menu, link{p.section, Path + strings.TrimSuffix(p.path, "{$}"), p.section == current})
		}
	}
	return menu
}

// rowFilter is the field that selects the rows of all tables of a page.
var rowFilter = field{Name: "q", Label: "Filter", Hint: "press /"}

// searchBy adds a form whose fields are the parameters of this page.
func (v *visit) searchBy(fields ...field) {
	for _, kept := range []string{"name", "sort"} {
		if v.r.Form.Has(kept) {
			fields = append(fields, field{Name: kept, Type: hidden})
		}
	}
	v.page.Search = &form{URL: v.r.URL.Path, Method: http.MethodGet, Button: "Show", Fields: v.filled(fields)}
}

// withSnapshot calls show with a snapshot, or adds the error.
func (v *visit) withSnapshot(show func(*snapshot)) {
	v.live()
	if s, err := v.snapshot(); err != nil {
		v.add("", err)
	} else {
		show(s)
	}
}

func count[N int | int64](n N) string { return strconv.FormatInt(int64(n), 10) }
