// Command wheel packs a program and the package in python/ into a wheel, and prints the file's name.
//
// It needs only Go's library, because pip runs it for an installation from the source.
// The same input gives the same bytes.
package main

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"time"
)

// platformTags has the oldest systems on which Go's programs run. Those for Linux are static.
var platformTags = map[string]string{
	"linux/amd64":   "manylinux2014_x86_64.musllinux_1_1_x86_64",
	"linux/arm64":   "manylinux2014_aarch64.musllinux_1_1_aarch64",
	"darwin/amd64":  "macosx_12_0_x86_64",
	"darwin/arm64":  "macosx_12_0_arm64",
	"windows/amd64": "win_amd64",
	"windows/arm64": "win_arm64",
}

const metadata = `Metadata-Version: 2.4
Name: ottla
Version: %s
Summary: Apache Kafka as one small program, with fixtures for pytest
License-File: LICENSE
License-File: NOTICE
Requires-Python: >=3.10
Classifier: Framework :: Pytest
Classifier: Typing :: Typed
`

type options struct {
	root, program, platform, version, out string
}

func main() {
	var o options
	flag.StringVar(&o.root, "root", "../..", "the repository")
	flag.StringVar(&o.program, "program", "", "the compiled program")
	flag.StringVar(&o.platform, "platform", runtime.GOOS+"/"+runtime.GOARCH, "its system and processor")
	flag.StringVar(&o.version, "version", "", "its version (default: that of the source)")
	flag.StringVar(&o.out, "out", ".", "the folder of the wheel")
	flag.Parse()
	name, err := o.write()
	if err != nil {
		fmt.Fprintln(os.Stderr, "wheel:", err)
		os.Exit(1)
	}
	fmt.Println(name)
}

func (o options) write() (name string, err error) {
	tags := platformTags[o.platform]
	if tags == "" {
		return "", fmt.Errorf("there is no wheel for %s: use 'go build ./cmd/ottla'", o.platform)
	}
	if o.version == "" {
		source, err := os.ReadFile(filepath.Join(o.root, "internal", "release", "release.go"))
		if err != nil {
			return "", err
		}
		_, rest, _ := strings.Cut(string(source), `Number = "`)
		o.version, _, _ = strings.Cut(rest, `"`)
	}
	o.version = pythonVersion(o.version)
	content, err := o.pack(tags)
	if err != nil {
		return "", err
	}
	name = fmt.Sprintf("ottla-%s-py3-none-%s.whl", o.version, tags)
	return name, os.WriteFile(filepath.Join(o.out, name), content, 0o644)
}

// pythonVersion follows PEP 440. What follows the numbers becomes a candidate, or the label of a development release.
func pythonVersion(version string) string {
	parts := regexp.MustCompile(`^v?(\d+(?:\.\d+)*)?(?:-?rc\.?(\d+)$)?(.*)`).FindStringSubmatch(version)
	release, candidate := parts[1], parts[2]
	label := regexp.MustCompile(`[a-z0-9]+`).FindAllString(strings.ToLower(parts[3]), -1)
	if release == "" {
		release = "0"
	}
	switch {
	case candidate != "":
		return release + "rc" + candidate
	case label != nil:
		return release + ".dev0+" + strings.Join(label, ".")
	}
	return release
}

func (o options) pack(tags string) ([]byte, error) {
	var content bytes.Buffer
	a := &archive{zip: zip.NewWriter(&content)}
	folder := filepath.Join(o.root, "python", "ottla")
	sources, err := os.ReadDir(folder)
	if err != nil {
		return nil, err
	}
	for _, source := range sources {
		if name := source.Name(); strings.HasSuffix(name, ".py") || name == "py.typed" {
			a.copy("ottla/"+name, filepath.Join(folder, name), 0o644)
		}
	}
	script, info := "ottla-"+o.version+".data/scripts/ottla", "ottla-"+o.version+".dist-info/"
	if strings.HasPrefix(o.platform, "windows/") {
		script += ".exe"
	}
	a.copy(script, o.program, 0o755)
	for _, name := range []string{"LICENSE", "NOTICE"} {
		a.copy(info+"licenses/"+name, filepath.Join(o.root, name), 0o644)
	}
	wheel := []byte("Wheel-Version: 1.0\nGenerator: ottla\nRoot-Is-Purelib: false\n")
	for tag := range strings.SplitSeq(tags, ".") {
		wheel = fmt.Appendf(wheel, "Tag: py3-none-%s\n", tag)
	}
	a.add(info+"WHEEL", wheel, 0o644)
	a.add(info+"METADATA", fmt.Appendf(nil, metadata, o.version), 0o644)
	a.add(info+"entry_points.txt", []byte("[pytest11]\nottla = ottla.pytest_plugin\n"), 0o644)
	a.add(info+"RECORD", []byte(a.record+info+"RECORD,,\n"), 0o644)
	err = errors.Join(a.err, a.zip.Close())
	return content.Bytes(), err
}

// archive notes the hash of each file, and the errors.
type archive struct {
	zip    *zip.Writer
	record string
	err    error
}

func (a *archive) copy(name, from string, mode fs.FileMode) {
	content, err := os.ReadFile(from)
	a.err = errors.Join(a.err, err)
	a.add(name, content, mode)
}

func (a *archive) add(name string, content []byte, mode fs.FileMode) {
	header := &zip.FileHeader{Name: name, Method: zip.Deflate, Modified: time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)}
	header.SetMode(mode)
	w, err := a.zip.CreateHeader(header)
	if err == nil {
		_, err = w.Write(content)
	}
	a.err = errors.Join(a.err, err)
	sum := sha256.Sum256(content)
	a.record += fmt.Sprintf("%s,sha256=%s,%d\n", name, base64.RawURLEncoding.EncodeToString(sum[:]), len(content))
}
