package main

import (
	"debug/buildinfo"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"time"
)

// bom is a CycloneDX 1.5 document, as far as it is needed. It is written here
// and not by a library because a Go program names all that it is made of by
// itself (debug/buildinfo): what is left is this struct.
type bom struct {
	Format     string      `json:"bomFormat"`
	Spec       string      `json:"specVersion"`
	Version    int         `json:"version"`
	Metadata   metadata    `json:"metadata"`
	Components []component `json:"components"`
}

type metadata struct {
	Timestamp string    `json:"timestamp"`
	Component component `json:"component"`
}

type component struct {
	Type    string `json:"type"`
	Ref     string `json:"bom-ref"`
	Name    string `json:"name"`
	Version string `json:"version"`
	PURL    string `json:"purl,omitempty"`
	Hashes  []hash `json:"hashes,omitempty"`
}

type hash struct {
	Algorithm string `json:"alg"`
	Content   string `json:"content"`
}

// writeSBOM writes FILE.cdx.json for a program or its image: the modules that are
// linked into the program, Go's library, and the packages.
func (r release) writeSBOM(file, program string, packages []deb) error {
	info, err := buildinfo.ReadFile(program)
	if err != nil {
		return err
	}
	sum, err := sumFile(file)
	if err != nil {
		return err
	}
	doc := bom{Format: "CycloneDX", Spec: "1.5", Version: 1, Metadata: metadata{
		Timestamp: r.date.Format(time.RFC3339),
		Component: component{Type: "application", Ref: "ottla", Name: filepath.Base(file), Version: r.version, Hashes: []hash{{"SHA-256", sum}}},
	}}
	goVersion := strings.TrimPrefix(info.GoVersion, "go")
	doc.Components = []component{{Type: "library", Ref: "pkg:golang/std@" + goVersion, Name: "std", Version: goVersion, PURL: "pkg:golang/std@" + goVersion}}
	for _, m := range info.Deps {
		c, err := moduleComponent(m)
		if err != nil {
			return err
		}
		doc.Components = append(doc.Components, c)
	}
	for _, p := range packages {
		purl := "pkg:deb/debian/" + p.name + "@" + url.QueryEscape(p.version) + "?arch=" + p.arch + "&distro=debian-12"
		doc.Components = append(doc.Components, component{Type: "library", Ref: purl, Name: p.name, Version: p.version, PURL: purl, Hashes: []hash{{"SHA-256", p.sum}}})
	}
	text, err := json.MarshalIndent(doc, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(file+".cdx.json", append(text, '\n'), 0o644)
}

// moduleComponent is a module as the program names it. Its hash is the module's
// directory hash (go.sum's h1), which is a SHA-256.
func moduleComponent(m *debug.Module) (component, error) {
	if m.Replace != nil {
		m = m.Replace
	}
	sum, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(m.Sum, "h1:"))
	if err != nil || len(sum) == 0 {
		return component{}, fmt.Errorf("module %s has no checksum: %q", m.Path, m.Sum)
	}
	purl := "pkg:golang/" + m.Path + "@" + m.Version
	return component{
		Type: "library", Ref: purl, Name: m.Path, Version: m.Version, PURL: purl, Hashes: []hash{{"SHA-256", hex.EncodeToString(sum)}},
	}, nil
}
