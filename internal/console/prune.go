package console

import (
	"net/http"
	"slices"
	"strings"
)

// prune takes from a filled page the links and forms that the user cannot use, by the needs in pages and actions.
func (v *visit) prune() {
	closed := func(l link) bool { return !v.may(needOf(l.URL)) }
	v.page.Sections = slices.DeleteFunc(v.page.Sections, closed)
	v.page.Tabs = slices.DeleteFunc(v.page.Tabs, closed)
	v.page.Actions = slices.DeleteFunc(v.page.Actions, v.useless)
	v.pruneBlock(block{Facts: v.page.Summary}, nil)
	for _, p := range v.page.Panels {
		if v.r.Method == http.MethodGet && v.useless(p.Form) { // after a refusal the user may correct the name
			p.Form = nil
		}
		p.Stats = slices.DeleteFunc(p.Stats, func(s stat) bool { return closed(link{URL: s.URL}) })
		for _, b := range p.Blocks {
			v.pruneBlock(b, p.Form)
		}
	}
}

// pruneBlock takes the form to which the checkboxes of the block belong.
func (v *visit) pruneBlock(b block, choices *form) {
	for i := range b.Facts {
		v.pruneCell(&b.Facts[i].Value)
	}
	if b.Table == nil {
		return
	}
	for _, row := range b.Table.Rows {
		for i := range row {
			v.pruneCell(&row[i])
			if choices == nil {
				row[i].Choice = nil
			}
		}
	}
}

func (v *visit) pruneCell(c *cell) {
	if v.useless(c.Form) {
		c.Form = nil
	}
	if v.useless(c.Button) {
		if c.isControl() {
			*c = cell{}
		}
		c.Button = nil
	}
	// The link may be about another name than this page is.
	if n := needOf(c.URL); !n.named() && !v.may(n) {
		c.URL = ""
	}
}

// useless reports whether a form runs an action that would be refused.
func (v *visit) useless(f *form) bool {
	if f == nil {
		return false
	}
	name, acts := strings.CutPrefix(f.URL, Path+"do/")
	return acts && (v.ReadOnly || !v.may(actions[name].need))
}

func needOf(url string) need {
	path, _, _ := strings.Cut(strings.TrimPrefix(url, Path), "?")
	for _, p := range pages {
		if p.path == path {
			return p.need
		}
	}
	return nil
}
