package manifest

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"reflect"
	"slices"

	"ottla/internal/words"
)

// File has the sections of a manifest, or Strimzi's KafkaTopic resources.
type File struct {
	Name    string
	Content []byte
	// Err is why it could not be read.
	Err error
}

// ParseFiles reads files as one manifest. It sets the Dir of s for each. Errors name their file.
func ParseFiles(files []File, s Sources) (*Manifest, error) {
	m, err := join(files, s, Parse)
	if err != nil {
		return nil, err
	}
	return m, cmp.Or(m.rejected.errs...)
}

// ParseValidFiles is ParseFiles in the manner of ParseValid. It fails only if no file can be read.
func ParseValidFiles(files []File, s Sources) (*Manifest, error) { return join(files, s, ParseValid) }

// SetUnread names the files of a folder that were passed over. They may list topics, so a plan
// warns of them and refuses to prune.
func (m *Manifest) SetUnread(names []string) { m.unread = words.List(names, 5) }

type parser func([]byte, Sources) (*Manifest, error)

func (f File) parse(s Sources, sections parser) (*Manifest, error) {
	documents, err := readDocuments(f.Content)
	if err = cmp.Or(f.Err, err); err != nil {
		return nil, err
	}
	if slices.ContainsFunc(documents, isKubeObject) {
		return parseKubeObjects(documents)
	}
	s.Dir = filepath.Dir(f.Name)
	return sections(f.Content, s)
}

// joiner adds up the manifests of files. No file overrides another, because their order would
// then decide a retention.
type joiner struct {
	*Manifest
	file string // that is being added
	// fileOf and twice have the entries by their title and name.
	fileOf map[[2]string]string
	twice  map[[2]string]bool
}

func join(files []File, s Sources, sections parser) (*Manifest, error) {
	j := &joiner{Manifest: new(Manifest), fileOf: map[[2]string]string{}, twice: map[[2]string]bool{}}
	for _, f := range files {
		part, err := f.parse(s, sections)
		if err == nil && len(files) > 1 && reflect.ValueOf(*part).IsZero() { // as from a generator that has failed
			err = errors.New("the file has no section: remove it, or list what it should have")
		}
		if err != nil {
			j.reject(fmt.Errorf("%s: %w", f.Name, err))
			j.rejected.note(ACL{}, true) // it may deny anybody anything
			j.rejected.files++
			continue
		}
		j.file = f.Name
		j.addRejected(part.rejected)
		j.addCluster(part.Cluster)
		addEntries(j, "policies", &j.Policies, part.Policies, Policy.name)
		addEntries(j, "topics", &j.Topics, part.Topics, func(t Topic) string { return t.Name })
		addEntries(j, "users", &j.Users, part.Users, func(u User) string { return u.Name })
		addEntries(j, "quotas", &j.Quotas, part.Quotas, func(q Quota) string { _, name := q.entity(); return name })
		addEntries(j, "schemas", &j.Schemas, part.Schemas, func(s Subject) string { return s.Subject })
		addEntries(j, "mirrors", &j.Mirrors, part.Mirrors, func(m Mirror) string { return m.Name })
		j.ACLs = extend(j.ACLs, part.ACLs)
		j.Keep = Keep{extend(j.Keep.Topics, part.Keep.Topics), extend(j.Keep.Users, part.Keep.Users), extend(j.Keep.Subjects, part.Keep.Subjects)}
	}
	if len(files) > 0 && j.rejected.files == len(files) {
		return nil, cmp.Or(j.rejected.errs...)
	}
	return j.Manifest, nil
}

// extend is append that keeps an empty list apart from none.
func extend[S ~[]T, T any](all, more S) S {
	if all == nil {
		return more
	}
	return append(all, more...)
}

// claim tells whether an entry is the first of its name. If not, neither is valid.
func (j *joiner) claim(title, name string) bool {
	key := [2]string{title, name}
	other, taken := j.fileOf[key]
	if taken {
		j.twice[key] = true
		j.reject(fmt.Errorf("%s: %s: %s: it is also in %s: list it once", j.file, title, name, other))
	}
	j.fileOf[key] = j.file
	return !taken
}

func addEntries[T any](j *joiner, title string, all *section[T], more section[T], nameOf func(T) string) {
	before := len(j.twice)
	for _, item := range more {
		if !j.claim(title, nameOf(item)) {
			j.rejected.note(item, false)
		}
	}
	isTwice := func(item T) bool { return j.twice[[2]string{title, nameOf(item)}] }
	if *all = extend(*all, slices.DeleteFunc(more, isTwice)); len(j.twice) > before {
		*all = slices.DeleteFunc(*all, isTwice)
	}
}

func (j *joiner) addCluster(c Cluster) {
	if c.Configs != nil && j.Cluster.Configs == nil {
		j.Cluster.Configs = Configs{}
	}
	for _, name := range c.Configs.names() {
		if j.Cluster.Configs[name] = c.Configs[name]; !j.claim("cluster configs", name) {
			delete(j.Cluster.Configs, name)
		}
	}
	if c.SchemaCompatibility == "" {
		return
	}
	if j.Cluster.SchemaCompatibility = c.SchemaCompatibility; !j.claim("cluster", "schemaCompatibility") {
		j.Cluster.SchemaCompatibility = ""
	}
}

func (j *joiner) addRejected(more rejected) {
	for _, err := range more.errs {
		j.reject(fmt.Errorf("%s: %w", j.file, err))
	}
	r := &j.rejected
	r.acls = r.acls || more.acls
	r.denials = append(r.denials, more.denials...)
	r.subjects = append(r.subjects, more.subjects...)
	r.topics = append(r.topics, more.topics...)
}
