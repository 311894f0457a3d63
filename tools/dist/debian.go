package main

import (
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// debian provides the pinned packages of the image. apt fetches them, so the mirror and the
// keys of the machine apply. With a full cache no apt is needed.
type debian struct {
	pins    string // the file that lists the packages
	cache   string
	sources string // a sources.list; empty: those of the machine
	native  bool   // the machine runs Debian 12
	newer   bool   // a version that the mirror has dropped is replaced by the current one
}

// deb is a version of a package.
type deb struct{ name, arch, version, sum string }

const (
	suite      = "bookworm"
	pinsHeader = "# The packages of Debian 12 in the image: name, architecture, version, SHA-256. `make image-pins` renews them.\n"
)

var errNoSources = errors.New("the image needs packages of Debian 12: run 'docker build', name such sources by APT_SOURCES, " +
	"or copy .peers/debian from a machine that has built this release")

func onDebian12() bool {
	system, _ := os.ReadFile("/etc/debian_version") // missing on other systems
	return strings.HasPrefix(string(system), "12.")
}

func (p deb) line() string { return fmt.Sprintln(p.name, p.arch, p.version, p.sum) }

func (d debian) file(p deb) string { return filepath.Join(d.cache, p.name+"_"+p.sum+".deb") }

func (d debian) pinned() (all []deb, err error) {
	text, err := os.ReadFile(d.pins)
	for line := range strings.Lines(strings.TrimPrefix(string(text), pinsHeader)) {
		f := strings.Fields(line)
		if len(f) != 4 {
			return nil, fmt.Errorf("%s: %q is not name, architecture, version and checksum", d.pins, line)
		}
		all = append(all, deb{f[0], f[1], f[2], f[3]})
	}
	return all, err
}

// packages returns the packages of an architecture, which are in the cache afterwards.
func (d debian) packages(arch string) ([]deb, error) {
	all, err := d.pinned()
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(all, func(p deb) bool { return p.arch == arch }) {
		return nil, fmt.Errorf("%s has no packages for %s", d.pins, arch)
	}
	all = slices.DeleteFunc(all, func(p deb) bool { return p.arch != arch && p.arch != "all" })
	a := &apt{debian: d, archs: arch}
	defer a.close()
	for i, p := range all {
		switch sum, err := sumFile(d.file(p)); {
		case errors.Is(err, fs.ErrNotExist) && !d.native && d.sources == "":
			return nil, errNoSources
		case errors.Is(err, fs.ErrNotExist):
			if all[i], err = a.fetch(p); err != nil {
				return nil, err
			}
		case err != nil:
			return nil, err
		case sum != p.sum:
			return nil, fmt.Errorf("%s has a wrong checksum: remove it", d.file(p))
		}
	}
	return all, nil
}

// pin rewrites the pins with the current versions.
func (d debian) pin() error {
	all, err := d.pinned()
	if err != nil {
		return err
	}
	a := &apt{debian: d, archs: "amd64,arm64"}
	defer a.close()
	text := []byte(pinsHeader)
	for _, p := range all {
		if p, err = a.download(p, ""); err != nil {
			return err
		}
		text = append(text, p.line()...)
	}
	return os.WriteFile(d.pins, text, 0o644)
}

// apt runs apt-get with a state of its own, so it needs no root and installs nothing.
type apt struct {
	debian
	archs string
	dir   string // made at the first download
}

func (a *apt) close() { _ = os.RemoveAll(a.dir) } // temporary

func (a *apt) fetch(p deb) (deb, error) {
	got, err := a.download(p, "="+p.version)
	switch {
	case err != nil && a.newer:
		fmt.Fprintf(os.Stderr, "dist: %s %s cannot be fetched: taking the current version\n", p.name, p.version)
		return a.download(p, "")
	case err != nil:
		return p, fmt.Errorf("%w\nrun 'make image-pins' if the mirror has dropped this version, name Debian 12 or a snapshot of it "+
			"by APT_SOURCES, or copy %s from a machine that has built this release", err, a.cache)
	case got != p:
		return p, fmt.Errorf("%s %s has the checksum %s, not the pinned one", p.name, p.version, got.sum)
	}
	return p, nil
}

// download puts "=VERSION" or the current version of a package into the cache.
func (a *apt) download(p deb, version string) (_ deb, err error) {
	if a.dir == "" {
		if a.dir, err = os.MkdirTemp("", "ottla-apt"); err != nil {
			return p, err
		}
		if err := errors.Join(os.MkdirAll(a.cache, 0o755), os.MkdirAll(a.dir+"/lists/partial", 0o755)); err != nil {
			return p, err
		}
		if err := a.run("update"); err != nil { // the failing source may be one that is not needed
			fmt.Fprintln(os.Stderr, "dist:", err)
		}
	}
	if err := a.run("download", "-o", "APT::Default-Release=/^"+suite+"(|-security|-updates)$/", strings.TrimSuffix(p.name+":"+p.arch, ":all")+version); err != nil {
		return p, err
	}
	files, _ := fs.Glob(os.DirFS(a.dir), p.name+"_*_"+p.arch+".deb") // the pattern is valid
	if len(files) != 1 {
		return p, fmt.Errorf("apt-get has written %q for %s", files, p.name)
	}
	if p.version, err = url.PathUnescape(strings.Split(files[0], "_")[1]); err != nil {
		return p, err
	}
	file := filepath.Join(a.dir, files[0])
	if p.sum, err = sumFile(file); err != nil {
		return p, err
	}
	return p, copyFile(file, a.file(p))
}

func (a *apt) run(args ...string) error {
	native, _, _ := strings.Cut(a.archs, ",")
	settings := fmt.Sprintf(`Dir::State %[1]q; Dir::State::status "/dev/null";
Dir::Cache %[1]q; Dir::Cache::pkgcache "pkgcache.bin";
APT::Architecture %q; APT::Architectures %q; Acquire::Languages "none";
#clear APT::Update;
#clear Acquire::IndexTargets::deb::DEP-11;
`, a.dir, native, a.archs)
	if a.sources != "" {
		settings += fmt.Sprintf("Dir::Etc::SourceList %q; Dir::Etc::SourceParts \"/dev/null\";\n", a.sources)
	}
	if err := os.WriteFile(filepath.Join(a.dir, "apt.conf"), []byte(settings), 0o644); err != nil {
		return err
	}
	cmd := exec.Command("apt-get", append([]string{"-qq", "-c", "apt.conf"}, args...)...)
	cmd.Dir = a.dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", cmd, err, out)
	}
	return nil
}
