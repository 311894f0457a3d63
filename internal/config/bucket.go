package config

import (
	"net/url"
	"path/filepath"
	"strings"
	"time"
)

// Bucket is the object store of tiered topics and backups.
type Bucket struct {
	URL string // ottla.bucket.url; empty: there is no bucket
	// The parts of URL: a Folder, or the Name of an S3 bucket and a Prefix without outer slashes.
	// With an Account, Name is a container of Azure Blob Storage.
	Folder, Account, Name, Prefix string

	Endpoint            string // ottla.bucket.endpoint
	Region              string // ottla.bucket.region
	Addressing          string // ottla.bucket.addressing
	CAFile              string // ottla.bucket.ca.file
	Credentials         string // ottla.bucket.credentials
	CredentialsEndpoint string // ottla.bucket.credentials.endpoint
	AccessKey           Secret // ottla.bucket.access.key
	SecretKey           Secret // ottla.bucket.secret.key
	SASToken            Secret // ottla.bucket.sas.token
	RoleARN             string // ottla.bucket.role.arn
	RoleExternalID      string // ottla.bucket.role.external.id
	RoleEndpoint        string // ottla.bucket.role.endpoint
	Encryption          string // ottla.bucket.encryption
	KMSKeyID            string // ottla.bucket.encryption.kms.key.id
	ProxyURL            Secret // ottla.bucket.proxy.url
	// Variables are the AWS_ and AZURE_ variables of the environment, in the snapshot of Load.
	Variables map[string]Secret

	CacheBytes    int64         // ottla.bucket.cache.bytes; 0: a share of the memory
	ExtentBytes   int64         // ottla.bucket.extent.bytes
	PageRefs      int           // ottla.bucket.page.refs
	SweepInterval time.Duration // ottla.bucket.sweep.interval.ms
	CheckInterval time.Duration // ottla.bucket.check.interval.ms
}

// Backup is the configuration of restore points.
type Backup struct {
	Enable    bool          // ottla.backup.enable
	Interval  time.Duration // ottla.backup.interval.ms
	Retention time.Duration // ottla.backup.retention.ms
	Hold      time.Duration // ottla.backup.hold.ms
}

func (v *values) backup() Backup {
	return Backup{
		Enable:    v.bool("ottla.backup.enable"),
		Interval:  v.ms("ottla.backup.interval.ms"),
		Retention: v.ms("ottla.backup.retention.ms"),
		Hold:      v.ms("ottla.backup.hold.ms"),
	}
}

func (v *values) bucket() (Bucket, *Error) {
	b := Bucket{
		URL:                 v.str("ottla.bucket.url"),
		Endpoint:            v.str("ottla.bucket.endpoint"),
		Region:              v.str("ottla.bucket.region"),
		Addressing:          v.str("ottla.bucket.addressing"),
		CAFile:              v.str("ottla.bucket.ca.file"),
		Credentials:         v.str("ottla.bucket.credentials"),
		CredentialsEndpoint: v.str("ottla.bucket.credentials.endpoint"),
		AccessKey:           Secret(v.str("ottla.bucket.access.key")),
		SecretKey:           Secret(v.str("ottla.bucket.secret.key")),
		SASToken:            Secret(v.str("ottla.bucket.sas.token")),
		RoleARN:             v.str("ottla.bucket.role.arn"),
		RoleExternalID:      v.str("ottla.bucket.role.external.id"),
		RoleEndpoint:        v.str("ottla.bucket.role.endpoint"),
		Encryption:          v.str("ottla.bucket.encryption"),
		KMSKeyID:            v.str("ottla.bucket.encryption.kms.key.id"),
		ProxyURL:            Secret(v.str("ottla.bucket.proxy.url")),
		CacheBytes:          v.int64("ottla.bucket.cache.bytes"),
		ExtentBytes:         v.int64("ottla.bucket.extent.bytes"),
		PageRefs:            int(v.int32("ottla.bucket.page.refs")),
		SweepInterval:       v.ms("ottla.bucket.sweep.interval.ms"),
		CheckInterval:       v.ms("ottla.bucket.check.interval.ms"),
	}
	// The errors do not repeat a URL, into which a user may have written a secret.
	if why := b.parseURL(); why != "" {
		return b, refusal("ottla.bucket.url", "ottla.bucket.url "+why)
	}
	for _, name := range []string{"ottla.bucket.endpoint", "ottla.bucket.credentials.endpoint", "ottla.bucket.role.endpoint"} {
		if v.str(name) != "" && !isServerURL(v.str(name)) {
			return b, refusal(name, name+" must be https://HOST[:PORT] or http://HOST[:PORT], without user, bucket or path")
		}
	}
	return b, b.check()
}

// check refuses settings that would silently have no effect.
func (b *Bucket) check() *Error {
	switch {
	case b.ProxyURL != "" && b.Proxy() == nil:
		return refusal("ottla.bucket.proxy.url", "ottla.bucket.proxy.url must be http://[USER:PASSWORD@]HOST[:PORT], or the same with https; "+
			"percent-encode the password, such as %23 for #")
	case b.KMSKeyID != "" && b.Encryption != "sse-kms":
		return refusal("ottla.bucket.encryption.kms.key.id", "ottla.bucket.encryption.kms.key.id needs ottla.bucket.encryption=sse-kms")
	case b.RoleARN == "" && b.RoleExternalID+b.RoleEndpoint != "":
		return refusal("ottla.bucket.role.arn", "ottla.bucket.role.external.id and ottla.bucket.role.endpoint need ottla.bucket.role.arn")
	}
	return nil
}

// Proxy returns the parsed ProxyURL, or nil. It may have a password.
func (b *Bucket) Proxy() *url.URL {
	u, err := url.Parse(string(b.ProxyURL))
	if err != nil {
		return nil
	}
	server := *u
	if server.User = nil; !isServerURL(server.String()) {
		return nil
	}
	return u
}

// parseURL sets the parts of b.URL, or says what is wrong with it.
func (b *Bucket) parseURL() (why string) {
	switch scheme, rest, _ := strings.Cut(b.URL, "://"); {
	case b.URL == "":
	case scheme == "file":
		path, err := url.PathUnescape(rest)
		if err != nil || !strings.HasPrefix(path, "/") {
			return "must name an absolute folder after file://, such as file:///mnt/ottla; write % as %25"
		}
		if filepath.VolumeName(path[1:]) != "" { // file:///C:/ottla
			path = path[1:]
		}
		b.Folder = filepath.Clean(path)
	case scheme == "s3":
		b.Name, b.Prefix, _ = strings.Cut(strings.TrimSuffix(rest, "/"), "/")
		if b.Name == "" || strings.Contains(b.Name, ":") || strings.ContainsAny(rest, "@?") {
			return "must be s3://BUCKET/PREFIX: the server belongs in ottla.bucket.endpoint, the key in ottla.bucket.access.key and ottla.bucket.secret.key"
		}
		return checkPrefix(rest)
	case scheme == "azure":
		b.Account, b.Name, _ = strings.Cut(strings.TrimSuffix(rest, "/"), "/")
		b.Name, b.Prefix, _ = strings.Cut(b.Name, "/")
		if b.Account == "" || b.Name == "" || strings.Trim(b.Account+b.Name, azureLetters) != "" || strings.Contains(rest, "?") {
			return "must be azure://ACCOUNT/CONTAINER/PREFIX, with only the names, in lower case: a server belongs in ottla.bucket.endpoint, " +
				"a token in ottla.bucket.sas.token"
		}
		return checkPrefix(rest)
	default:
		return "must be s3://BUCKET/PREFIX, azure://ACCOUNT/CONTAINER/PREFIX or file:///FOLDER; the address of a server belongs in ottla.bucket.endpoint"
	}
	return ""
}

const azureLetters = "abcdefghijklmnopqrstuvwxyz0123456789-"

func checkPrefix(path string) (why string) {
	if strings.Contains(path, "//") || strings.Contains(path, "/.") {
		return "has a prefix with a name that is empty or begins with a dot"
	}
	return ""
}

func isServerURL(text string) bool {
	u, err := url.Parse(text)
	return err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Hostname() != "" &&
		strings.TrimSuffix(text, "/") == u.Scheme+"://"+u.Host
}

func cloudVariables(env []string) map[string]Secret {
	variables := map[string]Secret{}
	for _, entry := range env {
		if name, value, _ := strings.Cut(entry, "="); strings.HasPrefix(name, "AWS_") || strings.HasPrefix(name, "AZURE_") {
			variables[name] = Secret(value)
		}
	}
	return variables
}
