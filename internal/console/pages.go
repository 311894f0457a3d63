package console

import (
	"net/http"
	"slices"
	"strconv"
	"strings"

	"ottla/internal/acl"
)

// pages lists all pages. The first one of each section is in the menu.
var pages = []struct {
	path, section string
	fill          func(*visit)
	need          need
}{
	{"{$}", "Overview", (*visit).overview, nil},
	{"topics", "Topics", (*visit).topics, nil},
	{"topic", "Topics", (*visit).topicMessages, nil},
	{"topic/key", "Topics", (*visit).topicKey, readTopic},
	{"topic/partitions", "Topics", (*visit).topicPartitions, nil},
	{"topic/config", "Topics", (*visit).topicConfig, readTopicConfigs},
	{"topic/clients", "Topics", (*visit).topicClients, nil},
	{"groups", "Groups", (*visit).groups, need{{acl.Describe, anyGroup}, {acl.Describe, theCluster}}},
	{"group", "Groups", (*visit).group, nil},
	{"group/letters", "Groups", (*visit).groupLetters, need{{acl.DescribeConfigs, theGroup}}},
	{"clients", "Clients", (*visit).clients, nil},
	{"schemas", "Schemas", (*visit).schemas, need{{acl.Describe, anyTopic}}},
	{"subject", "Schemas", (*visit).subject, nil},
	{"transactions", "Transactions", (*visit).transactions, need{{acl.Describe, anyTxn}, {acl.Describe, theCluster}}},
	{"transaction", "Transactions", (*visit).transaction, nil},
	{"cluster", "Cluster", (*visit).brokers, nil},
	{"broker", "Cluster", (*visit).broker, readClusterConfigs},
	{"access", "Access", (*visit).access, slices.Concat(describeCluster, readClusterConfigs)},
	{"acl", "Access", (*visit).editACL, alterCluster},
	{"user", "Access", (*visit).editUser, alterCluster},
	{"node", "Node", (*visit).node, describeCluster},
	{"mirrors", "Mirrors", (*visit).mirrors, describeCluster},
	{"mirror", "Mirrors", (*visit).mirror, describeCluster},
	{"me", "Your rights", (*visit).me, nil},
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
