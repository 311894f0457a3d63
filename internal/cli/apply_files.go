package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ottla/internal/manifest"
	mirror "ottla/internal/mirror/link"
)

const (
	maxManifestBytes = 64 << 20
	maxFolderDepth   = 16 // links may form a circle
	maxFolderEntries = 100_000
)

// ManifestParser is manifest.ParseFiles or manifest.ParseValidFiles.
type ManifestParser func([]manifest.File, manifest.Sources) (*manifest.Manifest, error)

// ReadManifest reads the files and folders of apply. "-" is standard input.
func (s Streams) ReadManifest(parser ManifestParser, paths ...string) (*manifest.Manifest, error) {
	r := &manifestReader{Streams: s, used: map[string]bool{}}
	for _, path := range paths {
		if err := r.addPath(path); err != nil {
			return nil, usage(err)
		}
	}
	m, err := parser(r.files, manifest.Sources{ReadFile: r.read, Getenv: s.Getenv, ReadLogin: r.readLogin})
	if err != nil {
		return nil, usage(err)
	}
	m.SetUnread(slices.DeleteFunc(r.others, func(name string) bool { return r.used[absolute(name)] }))
	return m, nil
}

// manifestReader collects the files of a manifest.
type manifestReader struct {
	Streams
	files []manifest.File
	// others are the other files of the folders. used has all that were read, such as schemas.
	others  []string
	used    map[string]bool
	entries int
	hasYAML bool // the present folder
}

func absolute(name string) string {
	if path, err := filepath.Abs(name); err == nil {
		return path
	}
	return name
}

func (r *manifestReader) read(name string) ([]byte, error) {
	r.used[absolute(name)] = true
	return r.ReadFile(name)
}

// readLogin reads the file of a mirror as --from-config does.
func (r *manifestReader) readLogin(name string) (*mirror.Login, error) {
	a := &App{Streams: r.Streams}
	a.ReadFile = r.read
	settings, err := (&link{app: a, file: name}).loadFile()
	if err != nil {
		return nil, err
	}
	if settings["security.protocol"] == "" { // an empty login would replace the stored one
		return nil, fmt.Errorf("%s has no security.protocol: set it, to PLAINTEXT for a source without a login", name)
	}
	return a.mirrorLogin(settings)
}

func (r *manifestReader) addPath(path string) error {
	if path == "-" {
		content, err := parseStdin(r.Streams, maxManifestBytes, func(content []byte) ([]byte, error) { return content, nil })
		r.files = append(r.files, manifest.File{Name: "standard input", Content: content})
		return err
	}
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		return r.addFile(path)
	}
	r.hasYAML = false
	if err := r.addFolder(path, 0); err != nil || r.hasYAML {
		return err
	}
	return fmt.Errorf("the folder %s has no file that ends in .yaml or .yml: name another folder, or each file", path)
}

func (r *manifestReader) addFile(name string) error {
	if r.used[absolute(name)] { // it was named, and so was its folder
		return nil
	}
	content, err := r.read(name)
	r.files = append(r.files, manifest.File{Name: name, Content: content, Err: err})
	return err
}

func (r *manifestReader) addFolder(dir string, depth int) error {
	entries, err := os.ReadDir(dir)
	switch r.entries += len(entries); {
	case err != nil:
		return err
	case depth > maxFolderDepth:
		return fmt.Errorf("%s is more than %d folders deep: remove the link that leads in a circle", dir, maxFolderDepth)
	case r.entries > maxFolderEntries:
		return fmt.Errorf("with %s there are more than %d files: name a folder that has only those for apply", dir, maxFolderEntries)
	}
	for _, e := range entries {
		if err := r.addEntry(filepath.Join(dir, e.Name()), depth); err != nil {
			return err
		}
	}
	return nil
}

// addEntry follows links and enters no hidden folder, so it sees each file of a mounted ConfigMap
// once: that is a link into the folder ..data.
func (r *manifestReader) addEntry(path string, depth int) error {
	ending := strings.ToLower(filepath.Ext(path))
	isYAML := ending == ".yaml" || ending == ".yml"
	if strings.HasPrefix(filepath.Base(path), ".") {
		if isYAML {
			r.others = append(r.others, path)
		}
		return nil
	}
	switch info, err := os.Stat(path); {
	case err != nil: // a start goes on with the other files
		r.files, r.hasYAML = append(r.files, manifest.File{Name: path, Err: err}), true
	case info.IsDir():
		return r.addFolder(path, depth+1)
	case isYAML && info.Mode().IsRegular():
		r.hasYAML = true
		_ = r.addFile(path) // the file has its error
	case ending != ".md":
		r.others = append(r.others, path)
	}
	return nil
}
