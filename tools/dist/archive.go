package main

import (
	"archive/tar"
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/blakesmith/ar"
	"github.com/ulikunitz/xz"
)

// tree is the content of a tar archive. The name of a folder ends with a slash.
type tree map[string]entry

type entry struct {
	mode    int64
	content []byte
	link    string
}

func textFile(text string) entry { return entry{mode: 0o644, content: []byte(text)} }
func symlink(to string) entry    { return entry{mode: 0o777, link: to} }

// tar returns the same bytes for the same tree. All belongs to root.
func (t tree) tar(date time.Time) ([]byte, error) {
	all := tree{}
	for name := range t {
		for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) {
			all[dir+"/"] = entry{mode: 0o755}
		}
	}
	maps.Copy(all, t)
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		e := all[name]
		h := &tar.Header{Name: name, Mode: e.mode, Size: int64(len(e.content)), Linkname: e.link, ModTime: date}
		if e.link != "" {
			h.Typeflag = tar.TypeSymlink
		}
		if err := w.WriteHeader(h); err != nil {
			return nil, err
		}
		if _, err := w.Write(e.content); err != nil {
			return nil, err
		}
	}
	err := w.Close()
	return out.Bytes(), err
}

// walkDeb visits the entries of the member "control" or "data" of a package.
func walkDeb(file, member string, visit func(*tar.Header, []byte)) error {
	plain, err := openMember(file, member)
	if err != nil {
		return fmt.Errorf("%s of %s: %w", member, file, err)
	}
	for archive := tar.NewReader(plain); ; {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		content, err := io.ReadAll(archive)
		if err != nil {
			return err
		}
		h.Name = path.Clean("/" + h.Name)[1:]
		visit(h, content)
	}
}

func openMember(file, member string) (io.Reader, error) {
	content, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	for archive := ar.NewReader(bytes.NewReader(content)); ; {
		h, err := archive.Next()
		if err != nil {
			return nil, err
		}
		switch strings.TrimSuffix(h.Name, "/") {
		case member + ".tar.gz":
			return gzip.NewReader(archive)
		case member + ".tar.xz":
			return xz.NewReader(bufio.NewReader(archive))
		}
	}
}
