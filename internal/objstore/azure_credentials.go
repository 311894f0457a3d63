package objstore

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"

	"ottla/internal/config"
	"ottla/internal/vfs"
)

// newContainerClient returns a client with the one source of credentials that cfg names.
func newContainerClient(cfg config.Bucket, n *network, fsys vfs.FS, options *container.ClientOptions) (*container.Client, error) {
	address := cfg.Endpoint + "/" + cfg.Name
	switch {
	case cfg.Credentials != "static":
		id, err := newIdentity(cfg, n, fsys)
		if err != nil {
			return nil, err
		}
		return container.NewClient(address, id, options)
	case (cfg.SecretKey == "") == (cfg.SASToken == ""):
		return nil, errors.New("an azure:// bucket needs one kind of credentials: set either ottla.bucket.secret.key or ottla.bucket.sas.token, " +
			"or set ottla.bucket.credentials to web-identity or instance-role")
	case cfg.SASToken != "":
		token, err := url.ParseQuery(strings.TrimPrefix(string(cfg.SASToken), "?"))
		if err != nil || !token.Has("sig") || strings.Contains(string(cfg.SASToken), "://") {
			return nil, errors.New("ottla.bucket.sas.token must be what follows the ? in the URL of a shared access signature, with sv= and sig= in it")
		}
		return container.NewClientWithNoCredential(address+"?"+token.Encode(), options)
	}
	key, err := container.NewSharedKeyCredential(cfg.Account, string(cfg.SecretKey))
	if err != nil {
		return nil, errors.New("ottla.bucket.secret.key must be an access key of the storage account, in Base64, and no connection string")
	}
	return container.NewClientWithSharedKeyCredential(address, key, options)
}

const storageResource = "https://storage.azure.com/"

// identity gets tokens of Microsoft Entra ID. The client keeps and renews them. Each source is
// one request; the library azidentity would read the environment and files by itself.
type identity struct {
	setting string
	client  *http.Client
	request func(context.Context) (*http.Request, error)
}

func newIdentity(cfg config.Bucket, n *network, fsys vfs.FS) (*identity, error) {
	variable := func(name string) string { return strings.TrimSpace(string(cfg.Variables[name])) }
	setting, clientID := "ottla.bucket.credentials="+cfg.Credentials, variable("AZURE_CLIENT_ID")
	tenant, tokenFile := variable("AZURE_TENANT_ID"), variable("AZURE_FEDERATED_TOKEN_FILE")
	endpoint := func(usual string) string { return strings.TrimSuffix(cmp.Or(cfg.CredentialsEndpoint, usual), "/") }
	switch {
	case cfg.Credentials == "environment":
		return nil, errors.New(setting + " is for S3: choose static, and set OTTLA_BUCKET_SECRET_KEY or OTTLA_BUCKET_SAS_TOKEN")
	case cfg.SecretKey+cfg.SASToken != "":
		return nil, errors.New(setting + " does not use ottla.bucket.secret.key and ottla.bucket.sas.token: remove them, or choose static")
	case !strings.HasPrefix(cfg.Endpoint, "https://"):
		return nil, errors.New(setting + " needs https in ottla.bucket.endpoint")
	case cfg.Credentials == "instance-role":
		return &identity{setting, withoutRedirects(n.direct), managedIdentity(endpoint("http://169.254.169.254"), clientID)}, nil
	case clientID == "" || tenant == "" || tokenFile == "":
		return nil, errors.New(setting + " needs the variables AZURE_CLIENT_ID, AZURE_TENANT_ID and AZURE_FEDERATED_TOKEN_FILE")
	}
	authority := endpoint(cmp.Or(variable("AZURE_AUTHORITY_HOST"), "https://login.microsoftonline.com")) + "/" + url.PathEscape(tenant)
	return &identity{setting, withoutRedirects(n.transport), workloadIdentity(authority, clientID, tokenFile, fsys)}, nil
}

func managedIdentity(endpoint, clientID string) func(context.Context) (*http.Request, error) {
	query := url.Values{"api-version": {"2018-02-01"}, "resource": {storageResource}}
	if clientID != "" {
		query.Set("client_id", clientID)
	}
	return func(ctx context.Context) (*http.Request, error) {
		r, err := http.NewRequestWithContext(ctx, http.MethodGet, endpoint+"/metadata/identity/oauth2/token?"+query.Encode(), nil)
		if err == nil {
			r.Header.Set("Metadata", "true")
		}
		return r, err
	}
}

// workloadIdentity reads the token for each renewal, because Kubernetes replaces it.
func workloadIdentity(authority, clientID, tokenFile string, fsys vfs.FS) func(context.Context) (*http.Request, error) {
	return func(ctx context.Context) (*http.Request, error) {
		token, err := vfs.ReadFile(fsys, tokenFile)
		if err != nil {
			return nil, err
		}
		form := url.Values{
			"grant_type": {"client_credentials"}, "scope": {storageResource + ".default"}, "client_id": {clientID},
			"client_assertion_type": {"urn:ietf:params:oauth:client-assertion-type:jwt-bearer"},
			"client_assertion":      {strings.TrimSpace(string(token))},
		}
		r, err := http.NewRequestWithContext(ctx, http.MethodPost, authority+"/oauth2/v2.0/token", strings.NewReader(form.Encode()))
		if err == nil {
			r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		}
		return r, err
	}
}

func (i *identity) GetToken(ctx context.Context, _ policy.TokenRequestOptions) (azcore.AccessToken, error) {
	ctx, cancel := context.WithTimeout(ctx, renewalTimeout)
	defer cancel()
	token, err := i.fetch(ctx)
	if err != nil {
		err = fmt.Errorf("%s %w: check that this machine has the identity, AZURE_CLIENT_ID, and ottla.bucket.credentials.endpoint (%.400s)",
			i.setting, errNoCredentials, err.Error())
	}
	return token, err
}

func (i *identity) fetch(ctx context.Context) (token azcore.AccessToken, err error) {
	request, err := i.request(ctx)
	if err != nil {
		return token, err
	}
	r, err := i.client.Do(request)
	if err != nil {
		return token, err
	}
	defer func() { _ = r.Body.Close() }()
	var answer struct {
		Token     string `json:"access_token"`
		ExpiresIn int64  `json:"expires_in"`
		ExpiresOn int64  `json:"expires_on,string"`
		Error     string `json:"error_description"`
	}
	// The metadata service has a string in expires_in, so the outcome is judged by the token.
	_ = json.NewDecoder(io.LimitReader(r.Body, 1<<20)).Decode(&answer)
	if answer.Token == "" {
		return token, fmt.Errorf("the answer has no token: %d %q", r.StatusCode, answer.Error)
	}
	token = azcore.AccessToken{Token: answer.Token, ExpiresOn: time.Unix(answer.ExpiresOn, 0)}
	if issued, err := http.ParseTime(r.Header.Get("Date")); err == nil && answer.ExpiresOn == 0 {
		token.ExpiresOn = issued.Add(time.Duration(answer.ExpiresIn) * time.Second)
	}
	return token, nil
}
