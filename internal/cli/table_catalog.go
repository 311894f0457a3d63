package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"golang.org/x/oauth2/clientcredentials"

	"ottla/internal/config"
	"ottla/internal/dial"
	"ottla/internal/export/iceberg"
	"ottla/internal/objstore"
	"ottla/internal/vfs"
)

// The secrets of a catalog are in the environment, where other users cannot see them.
const (
	catalogTokenEnv      = "ICEBERG_CATALOG_TOKEN"
	catalogCredentialEnv = "ICEBERG_CATALOG_CREDENTIAL"
)

const bucketURLKey = "ottla.bucket.url"

const catalogGrammar = `The login at the catalog is a token in $` + catalogTokenEnv + `, OAuth with CLIENT_ID:SECRET in
$` + catalogCredentialEnv + `, or --sigv4. The keys ottla.bucket.* say how to reach the table's files; they come
from --set, the environment and the file of -c, as for 'ottla serve'. If they have no credentials, the
catalog is asked for some.`

// catalogLink is how a command reaches an Iceberg catalog and the files of its tables.
type catalogLink struct {
	app                         *App
	url, warehouse              string
	oauthURL, oauthScope, sigV4 string
	vended                      bool
	bucket                      NodeFlags
	sources                     config.Sources
	closers                     []func()
}

func (a *App) catalogFlags(f *pflag.FlagSet) *catalogLink {
	l := &catalogLink{app: a}
	f.StringVar(&l.url, "catalog", "", "`URL` of the Iceberg REST catalog, without /v1")
	f.StringVar(&l.warehouse, "warehouse", "", "`name` of the warehouse, if the catalog has several")
	f.StringVar(&l.oauthURL, "oauth-url", "", "`URL` that gives OAuth tokens (default: the catalog's /v1/oauth/tokens)")
	f.StringVar(&l.oauthScope, "oauth-scope", "catalog", "`scope` of the OAuth tokens")
	f.StringVar(&l.sigV4, "sigv4", "", "sign requests for this `service` of AWS, such as glue or s3tables, with the bucket's credentials")
	f.BoolVar(&l.vended, "vended-credentials", false, "reach the table's files with credentials from the catalog, even if ottla.bucket.* has some")
	f.StringVarP(&l.bucket.File, "config", "c", "", "`file` with the keys ottla.bucket.*")
	f.StringArrayVar(&l.bucket.Set, "set", nil, "one of those keys as `name=value` (repeatable)")
	return l
}

// open connects to the catalog. The caller calls close in any case.
func (l *catalogLink) open(ctx context.Context) (*iceberg.Catalog, error) {
	u, err := url.Parse(l.url)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return nil, usagef("--catalog needs the URL of an Iceberg REST catalog, such as http://localhost:8181")
	}
	if slices.ContainsFunc(l.bucket.Set, func(s string) bool { return strings.HasPrefix(strings.TrimSpace(s), bucketURLKey) }) {
		return nil, usagef("the catalog says where a table's files are: remove --set %s", bucketURLKey)
	}
	if l.sources, err = l.bucket.Sources(l.app.Streams); err != nil {
		return nil, err
	}
	cfg, err := config.Load(l.sources)
	if err != nil {
		return nil, err
	}
	l.vended = l.vended || cfg.Bucket.Credentials == "static" && cfg.Bucket.AccessKey+cfg.Bucket.SecretKey+cfg.Bucket.SASToken == ""
	login, err := l.login(cfg.Bucket)
	if err != nil {
		return nil, err
	}
	transport := &http.Transport{DialContext: l.app.httpDial(), Proxy: http.ProxyFromEnvironment}
	l.closers = append(l.closers, transport.CloseIdleConnections)
	catalog, err := iceberg.Connect(ctx, login.Client(transport), l.url, l.warehouse)
	switch {
	case errors.Is(err, iceberg.ErrNoToken):
		return nil, fmt.Errorf("%w: check --oauth-url, --oauth-scope and $%s", err, catalogCredentialEnv)
	case iceberg.HasStatus(err, http.StatusUnauthorized, iceberg.StatusTokenExpired, http.StatusForbidden):
		return nil, fmt.Errorf("%w: log in with $%s, $%s or --sigv4", err, catalogTokenEnv, catalogCredentialEnv)
	case err != nil:
		return nil, fmt.Errorf("%w: check --catalog, which has no /v1, and --warehouse", err)
	}
	return catalog, nil
}

func (l *catalogLink) login(bucket config.Bucket) (iceberg.Login, error) {
	token, credential := strings.TrimSpace(l.app.Getenv(catalogTokenEnv)), strings.TrimSpace(l.app.Getenv(catalogCredentialEnv))
	switch {
	case token != "" && credential != "", token+credential != "" && l.sigV4 != "":
		return iceberg.Login{}, usagef("give only one of $%s, $%s and --sigv4", catalogTokenEnv, catalogCredentialEnv)
	case credential != "" || l.oauthURL != "":
		id, secret, ok := strings.Cut(credential, ":")
		if !ok {
			return iceberg.Login{}, usagef("OAuth needs CLIENT_ID:SECRET in $%s", catalogCredentialEnv)
		}
		tokens := cmp.Or(l.oauthURL, strings.TrimSuffix(l.url, "/")+"/v1/oauth/tokens")
		return iceberg.Login{OAuth: &clientcredentials.Config{ClientID: id, ClientSecret: secret, TokenURL: tokens, Scopes: strings.Fields(l.oauthScope)}}, nil
	case l.sigV4 != "":
		key, err := objstore.OpenAWSKey(bucket, bucketOptions())
		if err != nil {
			return iceberg.Login{}, usagef("--sigv4: %w", err)
		}
		l.closers = append(l.closers, key.Close)
		return iceberg.Login{SigV4: &iceberg.SigV4{Service: l.sigV4, Region: key.Region, Key: key.Get}}, nil
	}
	return iceberg.Login{Token: token}, nil
}

func bucketOptions() objstore.Options {
	return objstore.Options{FS: vfs.OS{}, Dial: dial.System, Random: rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))}
}

// storage returns the way to the files of a table.
func (l *catalogLink) storage(catalog *iceberg.Catalog, name iceberg.Name) *iceberg.Storage {
	s := &iceberg.Storage{Open: l.openStore}
	if l.vended {
		s.Vendor = &iceberg.Vendor{Catalog: catalog, Table: name, Now: time.Now}
	}
	l.closers = append(l.closers, s.Close)
	return s
}

// openStore opens a place that the catalog has named.
func (l *catalogLink) openStore(url string, vended iceberg.Credentials) (objstore.Store, error) {
	sources := l.sources
	sources.Flags = map[string]string{bucketURLKey: url}
	cfg, err := config.Load(sources)
	if err != nil {
		return nil, err
	}
	bucket := cfg.Bucket
	if vended != (iceberg.Credentials{}) {
		if err := useVended(&bucket, vended); err != nil {
			return nil, err
		}
	}
	return objstore.Open(bucket, bucketOptions())
}

// useVended replaces the credentials of a bucket. The user's other settings win: the catalog may know the server by another address.
func useVended(b *config.Bucket, c iceberg.Credentials) error {
	b.Credentials, b.SASToken = "static", config.Secret(c.SASToken)
	b.AccessKey, b.SecretKey, b.RoleARN = "", "", ""
	if c.SASToken != "" {
		return nil
	}
	b.Endpoint = cmp.Or(b.Endpoint, c.Endpoint)
	b.Region = cmp.Or(b.Region, c.Region, string(b.Variables["AWS_REGION"]), string(b.Variables["AWS_DEFAULT_REGION"]))
	b.Credentials = "environment" // the source that has a session token
	b.Variables = map[string]config.Secret{
		"AWS_ACCESS_KEY_ID":     config.Secret(c.AccessKey),
		"AWS_SECRET_ACCESS_KEY": config.Secret(c.SecretKey),
		"AWS_SESSION_TOKEN":     config.Secret(c.SessionToken),
	}
	if c.PathStyle && b.Addressing == "auto" {
		b.Addressing = "path"
	}
	switch kind := strings.ToLower(c.Encryption); {
	case b.Encryption != "default" || kind == "" || kind == "none":
	case kind == "s3" || kind == "kms":
		b.Encryption, b.KMSKeyID = "sse-"+kind, c.KMSKey
	default:
		return fmt.Errorf("the catalog asks for s3.sse.type=%q, which Ottla does not support: choose one with ottla.bucket.encryption", kind)
	}
	return nil
}

func (l *catalogLink) close() {
	for _, closeOne := range l.closers {
		closeOne()
	}
}
