package iceberg

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// Credentials are what a catalog vends for a location: a key for S3, or a token for Azure.
type Credentials struct {
	AccessKey, SecretKey, SessionToken string
	Endpoint, Region                   string
	PathStyle                          bool
	// Encryption is the value of s3.sse.type, and KMSKey that of s3.sse.key.
	Encryption, KMSKey string
	SASToken           string
}

// maxGrantAge is below the 15 minutes that AWS grants at least. Not every catalog names an expiry.
const maxGrantAge = 5 * time.Minute

const signingEnabled = "s3.remote-signing-enabled"

// Vendor gets the credentials for the files of a table from its catalog.
type Vendor struct {
	Catalog *Catalog
	Table   Name
	Now     func() time.Time

	grant   grant
	renewAt time.Time
}

// grant is the part of the REST specification's LoadTableResult that is about storage.
type grant struct {
	Config properties
	Scoped []struct {
		Prefix string
		Config properties
	} `json:"storage-credentials"`
	Signing object `json:"remote-signing-config"`
}

func (v *Vendor) due() bool { return !v.Now().Round(0).Before(v.renewAt) }

// ask has a request of its own, since a catalog may call a token service for each one that asks for access.
func (v *Vendor) ask(ctx context.Context, mechanism string) (g grant, err error) {
	_, err = v.Catalog.send(ctx, v.Catalog.loadPath(v.Table, RefSnapshots), http.Header{"X-Iceberg-Access-Delegation": {mechanism}}, nil, &g)
	return g, err
}

// offersSigning only serves an error message. Nessie does not mention signing unless it is asked for that.
func (v *Vendor) offersSigning(ctx context.Context) bool {
	g, err := v.ask(ctx, "remote-signing")
	return err == nil && (g.Config[signingEnabled] == "true" || g.Signing != nil)
}

func (v *Vendor) renew(ctx context.Context) error {
	now := v.Now()
	g, err := v.ask(ctx, "vended-credentials")
	if err != nil {
		return fmt.Errorf("asking the catalog for credentials in place of ottla.bucket.access.key and the like: %w", err)
	}
	age := usableFor(g.Config, now)
	for _, scoped := range g.Scoped {
		age = min(age, usableFor(scoped.Config, now))
	}
	v.grant, v.renewAt = g, now.Add(age)
	return nil
}

// usableFor leaves half of the lifetime to the last upload.
func usableFor(config map[string]string, now time.Time) time.Duration {
	age := maxGrantAge
	for name, value := range config {
		ms, err := strconv.ParseInt(value, 10, 64)
		if err == nil && (strings.Contains(name, "-expires-at-ms") || name == "expiration-time") {
			age = min(age, time.UnixMilli(ms).Sub(now)/2)
		}
	}
	return max(age, time.Second)
}

// configFor prefers the credentials with the longest prefix of a location.
func (v *Vendor) configFor(location string) map[string]string {
	var best map[string]string
	longest := -1
	for _, scoped := range v.grant.Scoped {
		if strings.HasPrefix(location, scoped.Prefix) && len(scoped.Prefix) > longest {
			best, longest = scoped.Config, len(scoped.Prefix)
		}
	}
	config := map[string]string{}
	for _, layer := range []map[string]string{v.Catalog.config, v.grant.Config, best} {
		if layer["s3.access-key-id"] != "" { // a session token belongs to its key
			delete(config, "s3.session-token")
		}
		maps.Copy(config, layer)
	}
	return config
}

const ownCredentials = "let the catalog vend credentials for S3 or Azure, or give the bucket's credentials with the ottla.bucket.* keys, such as ottla.bucket.access.key"

func (v *Vendor) credentials(ctx context.Context, location string) (Credentials, error) {
	config := v.configFor(location)
	_, rest, _ := strings.Cut(location, "://")
	host, _, _ := strings.Cut(rest, "/")
	_, server, azure := strings.Cut(host, "@")
	account, _, _ := strings.Cut(server, ".")
	switch token := cmp.Or(config["adls.sas-token."+server], config["adls.sas-token."+account], config["adls.sas-token"]); {
	case azure && token != "":
		return Credentials{SASToken: token}, nil
	case !azure && config["s3.access-key-id"] != "":
		return Credentials{
			AccessKey: config["s3.access-key-id"], SecretKey: config["s3.secret-access-key"], SessionToken: config["s3.session-token"],
			Endpoint: config["s3.endpoint"], Region: cmp.Or(config["client.region"], config["s3.region"]),
			PathStyle:  config["s3.path-style-access"] == "true",
			Encryption: config["s3.sse.type"], KMSKey: config["s3.sse.key"],
		}, nil
	case config[signingEnabled] == "true" || v.offersSigning(ctx):
		return Credentials{}, errors.New("the catalog offers only remote signing, which Ottla does not support: " + ownCredentials)
	}
	return Credentials{}, errors.New("the catalog gives no credentials for them: " + ownCredentials)
}
