package console

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"
)

// This file turns a page into HTML. The library escapes every text and attribute.
// Every URL begins with Path or has passed security.SSO.ParseURL, and no page has inline
// scripts or styles. So there is no other context to escape for. An attribute with a URL
// must be one of urlAttributes.
//
// Rejected: html/template. It calls methods by name, so the linker keeps every
// exported method of the program. Console and registry then add 9.1 MB to it, not 4.8.

// shown is a text that may come from anybody.
func shown(text string) g.Node { return g.Text(visible(text)) }

func tag(text string) g.Node { return h.Span(h.Class("tag"), g.Text(text)) }

func classIf(condition bool, class string) g.Node { return g.If(condition, h.Class(class)) }

func (p *page) html() g.Node {
	style := func(name string) g.Node { return h.Link(h.Rel("stylesheet"), h.Href(staticURL(name))) }
	script := func(name string) g.Node { return h.Script(h.Defer(), h.Src(staticURL(name))) }
	return h.Doctype(h.HTML(h.Lang("en"),
		h.Head(
			h.Meta(h.Charset("utf-8")),
			h.Meta(h.Name("viewport"), h.Content("width=device-width, initial-scale=1")),
			h.Meta(h.Name("htmx-config"), h.Content(`{"includeIndicatorCSS":false}`)),
			h.TitleEl(shown(p.Title+" · Ottla")),
			h.Link(h.Rel("icon"), h.Href(staticURL("icon.svg"))),
			style("lib/uPlot.min.css"), style("console.css"),
			script("lib/htmx.min.js"), script("lib/uPlot.iife.min.js"), script("console.js"),
		),
		h.Body(classIf(p.Sections == nil, "login"), h.A(h.Class("skip"), h.Href("#main"), g.Text("Skip to the content")), p.menu(), p.content()),
	))
}

func (p *page) menu() g.Node {
	return h.Header(
		g.If(p.RenewIn > 0, g.Group{h.Data("renew", renewPath), h.Data("pause", count(p.RenewIn.Milliseconds()))}),
		h.A(h.Class("brand"), h.Href(Path), h.Img(h.Src(staticURL("icon.svg")), h.Alt("")), g.Text("Ottla")),
		h.Nav(h.Aria("label", "Sections"), g.Map(p.Sections, link.html)),
		g.If(p.ReadOnly, tag("read-only")),
		g.If(p.Principal != "", h.Form(h.Method("post"), h.Action(Path+"logout"),
			h.A(h.Href(rightsLink.URL), h.Title(visible(p.Principal)), shown(p.Principal)), h.Button(h.Class("plain"), g.Text("Log out")),
		)),
	)
}

func (p *page) content() g.Node {
	reload := g.Group{
		g.Attr("hx-get", p.Live), g.Attr("hx-trigger", "refresh"), g.Attr("hx-select", "#panels"), g.Attr("hx-swap", "outerHTML"),
		h.Data("pause", count(p.Pause.Milliseconds())),
	}
	return h.Main(h.ID("main"),
		h.Div(h.Class("title"), h.H1(shown(p.Title)), g.Map(p.Actions, (*form).folded)),
		g.If(p.SSO != "", h.A(h.Class("sso"), h.Href(p.SSO), g.Text("Use single sign-on"))),
		g.If(p.Summary != nil, h.Div(h.ID("summary"), g.Attr("hx-swap-oob", "true"), block{Facts: p.Summary}.html(""))),
		g.If(p.Tabs != nil, h.Nav(h.Class("tabs"), h.Aria("label", "Views"), g.Map(p.Tabs, link.html))),
		g.If(p.Search != nil, g.El("search", p.Search.html())),
		h.Div(h.ID("panels"), g.If(p.Live != "", reload), g.Map(p.Panels, (*panel).html)),
	)
}

func (l link) html() g.Node {
	return g.If(l.URL != "", h.A(h.Href(l.URL), g.If(l.Current, h.Aria("current", "page")), shown(l.Text)))
}

func (p *panel) html() g.Node {
	return g.Group{
		g.If(p.Stats != nil, h.Div(h.Class("stats"), g.Map(p.Stats, stat.html))),
		g.If(p.Plots != nil, h.Div(h.Class("plots"), g.Map(p.Plots, plot.html))),
		g.If(p.Error+p.Command != "" || p.Warnings != nil || p.Blocks != nil || p.Messages != nil || p.Form != nil, h.Section(
			g.If(p.Title != "", h.H2(shown(p.Title))),
			g.If(p.Error != "", h.P(h.Class("error"), h.Role("alert"), shown(p.Error))),
			g.Map(p.Warnings, func(text string) g.Node { return h.P(h.Class("warning"), h.Role("alert"), shown(text)) }),
			g.Map(p.Blocks, func(b block) g.Node { return b.html(p.Syntax) }),
			p.Messages.html(),
			p.Form.html(),
			g.If(p.Command != "" || p.Links != nil, h.Footer(g.If(p.Command != "", h.Code(shown(p.Command))), g.Map(p.Links, link.html))),
			g.If(p.Footnote != "", h.Footer(shown(p.Footnote))),
		)),
	}
}

func (s stat) html() g.Node {
	return h.A(h.Href(s.URL), classIf(s.Alarm, "alarm"), g.Text(s.Label), h.B(g.Text(s.Value)))
}

func (p plot) html() g.Node {
	return h.Figure(h.FigCaption(g.Text(p.Title), h.Span(g.Text(p.Latest))), h.Div(h.Data("plot", p.Data), g.If(p.Marks != "", h.Data("marks", p.Marks))))
}

func (b block) html(syntax string) g.Node {
	switch {
	case b.Table != nil:
		return b.Table.html()
	case b.State != "":
		return h.P(h.Class("finding"), stateCell(b.State).content(), h.Span(shown(b.Text),
			g.If(b.Advice != "", h.Small(shown(b.Advice))), g.If(b.Command != "", h.Code(shown(b.Command))),
		))
	case b.Facts == nil && (b.Text == "" || syntax == "" && !strings.Contains(b.Text, "\n")):
		return h.P(h.Class("bar"), shown(cmp.Or(b.Text, "None.")))
	case b.Facts != nil:
		return h.Dl(h.Class("facts"), g.Map(b.Facts, func(f fact) g.Node { return h.Div(h.Dt(shown(f.Name)), h.Dd(f.Value.content())) }))
	}
	return h.Pre(g.If(syntax != "", h.Data("syntax", syntax)), shown(b.Text))
}

func (t *table) html() g.Node {
	if len(t.Rows) == 0 {
		return h.P(h.Class("bar"), g.Text("None."))
	}
	head := func(c cell) g.Node { return h.Th(g.Attr("scope", "col"), classIf(c.Numeric, "number"), c.content()) }
	return g.Group{
		h.Div(h.Class("scroll"), h.Table(classIf(t.stacks(), "stacks"),
			h.THead(h.Tr(g.Map(t.Heads, head))),
			h.TBody(g.Map(t.Rows, t.row)),
		)),
		g.If(t.Range != "", h.P(h.Class("bar"), g.Text(t.Range), g.Map(t.Pages, link.html))),
	}
}

// stacks reports whether a phone shows a row as several lines, so that lag and buttons are in view.
func (t *table) stacks() bool { return slices.Contains(t.Names, "LAG") || slices.Contains(t.Names, "") }

func (t *table) row(row []cell) g.Node {
	cells := make(g.Group, len(row))
	for i, c := range row {
		content := c.content()
		if c.Form != nil {
			content = c.Form.html()
		}
		named := t.stacks() && !c.isEmpty()
		cells[i] = h.Td(classIf(c.Numeric, "number"), g.If(named, h.Data("name", t.Names[i])), content, g.If(c.Number != "", h.Small(shown(c.Number))), c.Button.html())
	}
	return h.Tr(cells)
}

func (c cell) content() g.Node {
	c.Text = cut(c.Text, maxCell)
	switch {
	case c.Choice != nil:
		return h.Input(h.Type("checkbox"), g.Attr("form", c.Choice.Form), h.Name(c.Choice.Name), h.Value(c.Choice.Value), h.Aria("label", c.Choice.Name+" "+c.Choice.Value))
	case c.URL != "":
		return h.A(h.Href(c.URL), classIf(c.Class != "", c.Class), shown(c.Text))
	case c.Class != "":
		return h.Span(h.Class(c.Class), shown(c.Text))
	}
	return shown(c.Text)
}

// folded is a button that opens the form.
func (f *form) folded() g.Node {
	return h.Details(h.Name("action"), h.ID(f.ID), h.Summary(classIf(f.Danger && strings.HasPrefix(f.ID, "delete"), "danger"), g.Text(f.Title)), f.html())
}

func (f *form) html() g.Node {
	if f == nil {
		return nil
	}
	return h.Form(h.Method(f.Method), h.Action(f.URL), g.If(f.Ref != "", h.ID(f.Ref)),
		g.If(f.Note != "", h.P(shown(f.Note))), g.Map(f.Fields, field.html), h.Button(classIf(f.Danger, "danger"), g.Text(f.Button)),
	)
}

func (f field) html() g.Node {
	value := strings.ToValidUTF8(f.Value, "\uFFFD")
	typed := g.Group{h.Name(f.Name), h.Placeholder(f.Hint), g.Attr("spellcheck", "false"), g.If(f.Required, h.Required())}
	input := h.Input(h.Type(cmp.Or(f.Type, "text")), typed, h.Value(value), h.AutoComplete("off"))
	switch {
	case f.Type == hidden:
		return h.Input(h.Type(hidden), h.Name(f.Name), h.Value(value))
	case f.Type == password: // its value is never sent back, and only the login takes a stored one
		input = h.Input(h.Type(password), typed, g.If(f.Name != "secret", h.AutoComplete("new-password")))
	case f.Type == dateTime:
		input = h.Input(h.Type(dateTime), typed, h.Value(value), h.Step("1"))
	case f.Type == textarea:
		input = h.Textarea(typed, h.Rows(count(min(max(4, 1+strings.Count(value, "\n")), 16))), g.Text("\n"+value)) // browsers drop the first line break
	case f.Choices != nil:
		input = h.Select(h.Name(f.Name), g.Map(f.Choices, func(choice string) g.Node {
			return h.Option(g.If(choice == value, h.Selected()), g.Text(choice))
		}))
	}
	return h.Label(h.Class("field-"+f.Name), h.Span(g.Text(f.Label)), input)
}

func (l *messageList) html() g.Node {
	if l == nil {
		return nil
	}
	heads := []string{"Time (UTC)", "Partition @ offset", "Key", "Value"}
	return g.Group{
		h.P(h.Class("bar"),
			g.If(l.Tail != "", h.Button(h.ID("tail"), h.Class("plain"), h.Data("url", l.Tail), g.Attr("hidden"), g.Text("Live tail"))),
			h.Span(h.ID("status"), h.Role("status"), shown(l.Summary)),
			l.pages(),
		),
		h.Div(h.Class("line heads"), g.Map(heads, func(head string) g.Node { return h.Span(g.Text(head)) })),
		h.Div(h.ID("messages"), g.Map(l.Rows, func(m *message) g.Node { return m.html(g.If(l.Open, g.Attr("open"))) })),
		g.If(l.Pages != nil && l.Rows != nil, h.P(h.Class("bar"), l.pages())),
	}
}

func (l *messageList) pages() g.Node {
	return g.If(l.Pages != nil, h.Span(h.Class("pages"), g.Map(l.Pages, func(to link) g.Node {
		return h.A(g.If(to.URL != "", h.Href(to.URL)), g.Text(to.Text))
	})))
}

// html needs a shortened message.
func (m *message) html(attributes ...g.Node) g.Node {
	partition, offset := strconv.Itoa(int(m.Partition)), count(m.Offset)
	only := offset + ":" + count(m.Offset+1)
	links := []link{
		{Text: "Only this record", URL: m.recordURL("topic", only)},
		{Text: "Read on from here", URL: m.recordURL("topic", offset)},
		{Text: "Download", URL: m.recordURL("download", only)},
	}
	return h.Details(h.Class("message"), g.Group(attributes),
		h.Summary(h.Class("line"),
			h.Time(g.Text(m.Time.Format("2006-01-02 15:04:05.000"))), h.Span(g.Text(partition+" @ "+offset)),
			m.Key.line(nil), m.Value.line(g.If(m.Outcome != "", h.Span(h.Class("tag busy"), g.Text(string(m.Outcome))))),
		),
		h.Dl(m.Key.html("Key", ""), m.Value.html("Value", ""), g.Map(m.Headers, func(x header) g.Node { return x.Value.html(x.Name, "header, ") })),
		h.P(h.Class("bar"), g.Map(links, link.html)),
	)
}

func (d datum) html(name, kind string) g.Node {
	return g.Group{h.Dt(shown(name+" "), tag(kind+d.Format)), h.Dd(g.If(d.Misfit != "", h.Div(h.Class("busy"), shown(d.Misfit))), h.Pre(d.syntax(), shown(d.Text)))}
}

func (d datum) line(mark g.Node) g.Node {
	return h.Span(mark, g.If(d.Misfit != "", h.Span(h.Class("tag busy"), g.Text("does not fit"))), h.Span(d.syntax(), shown(d.Line)))
}

func (d datum) syntax() g.Node { return g.If(d.isJSON, h.Data("syntax", "code")) }
