package tidy

import (
	"fmt"
	"io/fs"
	"net/url"
	"path"
	"regexp"
	"strings"
	"unicode"
)

var (
	// inlineLink matches the target of [text](target "title"), also of an image. The text may begin on an earlier line.
	inlineLink = regexp.MustCompile(`\]\(<?([^()\s>]*)>?(?:\s+"[^"]*")?\)`)
	// linkDefinition matches the target of a line [name]: target.
	linkDefinition = regexp.MustCompile(`^\[[^\]^]+\]:\s+(\S+)`)
	codeSpan       = regexp.MustCompile("``.*?``|`[^`]*`")
	heading        = regexp.MustCompile(`^#{1,6}\s+(.*?)\s*$`)
)

// Links finds the relative links in the Markdown files among files that lead to no
// file, folder or heading. Only what is among files counts as a target, because a
// clone has nothing else. It reads the pages from repository.
func Links(repository fs.FS, files []File) ([]Finding, error) {
	exists, pages := map[string]bool{".": true}, map[string][]string{}
	for _, f := range files {
		for name := f.Path; !exists[name]; name = path.Dir(name) {
			exists[name] = true
		}
		if path.Ext(f.Path) == ".md" {
			text, err := fs.ReadFile(repository, f.Path)
			if err != nil {
				return nil, err
			}
			pages[f.Path] = proseLines(string(text))
		}
	}
	var found []Finding
	for _, f := range files {
		for i, line := range pages[f.Path] {
			line = codeSpan.ReplaceAllString(line, "")
			for _, m := range append(inlineLink.FindAllStringSubmatch(line, -1), linkDefinition.FindAllStringSubmatch(line, -1)...) {
				if problem := brokenLink(f.Path, m[1], exists, pages); problem != "" {
					found = append(found, Finding{fmt.Sprintf("%s:%d", f.Path, i+1), "the link to " + m[1] + " is broken: " + problem})
				}
			}
		}
	}
	return found, nil
}

// brokenLink says what is wrong with a link on the page from; "" if nothing.
func brokenLink(from, link string, exists map[string]bool, pages map[string][]string) string {
	u, err := url.Parse(link)
	if err != nil {
		return err.Error()
	}
	if u.Scheme != "" || u.Host != "" {
		return ""
	}
	name := from
	if strings.HasPrefix(u.Path, "/") {
		name = path.Join(".", u.Path)
	} else if u.Path != "" {
		name = path.Join(path.Dir(from), u.Path)
	}
	if !exists[name] {
		return "there is no " + name
	}
	if lines, markdown := pages[name]; markdown && u.Fragment != "" && !anchors(lines)[u.Fragment] {
		return name + " has no such heading"
	}
	return ""
}

// proseLines returns the lines of a page, with those of fenced code emptied.
func proseLines(page string) []string {
	lines, fenced := strings.Split(page, "\n"), false
	for i, line := range lines {
		fence := strings.HasPrefix(strings.TrimSpace(line), "```")
		if fenced = fenced != fence; fenced || fence {
			lines[i] = ""
		}
	}
	return lines
}

// anchors returns the anchors that GitHub gives the headings: lower case, a hyphen for
// each space, no other punctuation, and a number for a repeated heading.
func anchors(lines []string) map[string]bool {
	all := map[string]bool{}
	for _, line := range lines {
		m := heading.FindStringSubmatch(line)
		if m == nil {
			continue
		}
		first := strings.Map(func(r rune) rune {
			switch {
			case r == ' ':
				return '-'
			case r == '-' || r == '_' || unicode.IsLetter(r) || unicode.IsDigit(r):
				return unicode.ToLower(r)
			}
			return -1
		}, inlineLink.ReplaceAllString(m[1], ""))
		anchor := first
		for n := 1; all[anchor]; n++ {
			anchor = fmt.Sprintf("%s-%d", first, n)
		}
		all[anchor] = true
	}
	return all
}
