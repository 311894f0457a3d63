package main

import (
	"archive/tar"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// wanted matches the files of the packages that the image has.
var wanted = regexp.MustCompile(`^usr/(bin/(bash|busybox|nc\.openbsd)|lib(64)?/(.*/)?(ld-linux.*|lib(c|m|dl|pthread|resolv|tinfo|bsd|md)\.so.*)|` +
	`lib/os-release|share/doc/.*/copyright|share/common-licenses/.*)$|^etc/(os-release|debian_version)$`)

// applets are the commands that BusyBox provides.
const applets = `[ awk base64 basename cat chgrp chmod chown cmp cp cut date dd df diff dirname du echo egrep env expr false find free
grep gunzip gzip head hostname id ip kill less ln ls md5sum mkdir mktemp mv netstat nslookup od pidof printf ps pwd readlink realpath
rm rmdir sed seq sh sha256sum sleep sort stat sync tail tar tee test timeout top touch tr true uname uniq vi wc wget which whoami xargs yes`

// kafkaScripts are the commands of package kafkatool.
const kafkaScripts = `topics broker-api-versions cluster metadata-quorum console-producer console-consumer
acls configs consumer-groups server-start storage`

// rootFS returns the files of the image as a tar archive, and the packages in it.
func (r release) rootFS(arch, program string) ([]byte, []deb, error) {
	packages, err := r.debian.packages(arch)
	if err != nil {
		return nil, nil, err
	}
	t := skeleton()
	for _, p := range packages {
		err = errors.Join(err, t.install(p.name, r.debian.file(p)))
	}
	err = errors.Join(err, t.copy("ottla", program, 0o755))
	for to, from := range map[string]string{"LICENSE": "LICENSE", "NOTICE": "NOTICE", "etc/ottla/server.properties": "docker/server.properties"} {
		err = errors.Join(err, t.copy(to, filepath.Join(r.root, from), 0o644))
	}
	if err != nil {
		return nil, nil, err
	}
	archive, err := t.tar(r.date)
	return archive, packages, err
}

func (r release) writeRootFS(arch, program, file string) error {
	archive, _, err := r.rootFS(arch, program)
	if err != nil {
		return err
	}
	return os.WriteFile(file, archive, 0o644)
}

// skeleton returns the folders, links and scripts of the image.
func skeleton() tree {
	script := func(command string) entry {
		return entry{mode: 0o755, content: []byte("#!/bin/sh\nexec /ottla container " + command + " \"$@\"\n")}
	}
	t := tree{
		"bin": symlink("usr/bin"), "lib": symlink("usr/lib"), "lib64": symlink("usr/lib64"), "usr/lib64/": {mode: 0o755},
		"usr/bin/ottla": symlink("/ottla"), "usr/bin/nc": symlink("nc.openbsd"),
		"etc/passwd":           textFile("root:x:0:0::/:/bin/bash\nappuser:x:1000:1000::/tmp:/bin/bash\n"),
		"etc/group":            textFile("root:x:0:\nappuser:x:1000:\n"),
		"etc/kafka/docker/run": script("run"),
		"etc/kafka/secrets/":   {mode: 0o755},
		"mnt/shared/config/":   {mode: 0o755},
		"tmp/":                 {mode: 0o1777},
		"var/lib/kafka/data/":  {mode: 0o777}, // for any --user
	}
	for name := range strings.FieldsSeq(applets) {
		t["usr/bin/"+name] = symlink("busybox")
	}
	for name := range strings.FieldsSeq(kafkaScripts) {
		t["opt/kafka/bin/kafka-"+name+".sh"] = script("kafka-" + name)
	}
	return t
}

func (t tree) copy(to, from string, mode int64) error {
	content, err := os.ReadFile(from)
	t[to] = entry{mode: mode, content: content}
	return err
}

// install adds the wanted files of a package, and its description for vulnerability scanners.
func (t tree) install(name, file string) error {
	const bundle = "etc/ssl/certs/ca-certificates.crt"
	err := walkDeb(file, "control", func(h *tar.Header, content []byte) {
		if h.Name == "control" {
			t["var/lib/dpkg/status.d/"+name] = textFile(string(content))
		}
	})
	return errors.Join(err, walkDeb(file, "data", func(h *tar.Header, content []byte) {
		if top, _, _ := strings.Cut(h.Name, "/"); t[top].link != "" {
			h.Name = "usr/" + h.Name
		}
		switch {
		case h.Typeflag == tar.TypeDir:
		case strings.HasPrefix(h.Name, "usr/share/ca-certificates/"):
			t[bundle] = textFile(string(t[bundle].content) + string(content) + "\n")
		case wanted.MatchString(h.Name):
			t[h.Name] = entry{h.Mode, content, h.Linkname}
		}
	}))
}
