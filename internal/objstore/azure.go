package objstore

import (
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"io"
	"iter"
	"math"
	"net/http"
	"strings"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/streaming"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/bloberror"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blockblob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"

	"ottla/internal/config"
)

// azure is a Store in a container of Azure Blob Storage. A call is one request; a listing is
// one for each page.
type azure struct {
	cfg    config.Bucket // with the Endpoint of the account
	client *container.Client
}

func newAzure(cfg config.Bucket, n *network, o Options) (*azure, error) {
	if cfg.Encryption != "default" || cfg.RoleARN != "" || cfg.AccessKey != "" {
		return nil, errors.New("ottla.bucket.encryption, ottla.bucket.role.arn and ottla.bucket.access.key are for S3: remove them for an azure:// bucket")
	}
	cfg.Endpoint = accountURL(cfg)
	var options container.ClientOptions
	options.Transport = withoutRedirects(n.transport)
	if options.Retry.MaxRetries = int32(o.Retries); o.Retries == 0 {
		options.Retry.MaxRetries = -1 // 0 is the default of the library
	}
	client, err := newContainerClient(cfg, n, o.FS, &options)
	return &azure{cfg, client}, err
}

// accountURL has the account in its host name, as at Azure, or in its path, as at emulators.
func accountURL(cfg config.Bucket) string {
	endpoint := strings.TrimSuffix(cfg.Endpoint, "/")
	switch {
	case endpoint == "":
		return "https://" + cfg.Account + ".blob.core.windows.net"
	case cfg.Addressing == "host", cfg.Addressing == "auto" && strings.Contains(endpoint, "://"+cfg.Account+"."):
		return endpoint
	}
	return endpoint + "/" + cfg.Account
}

// withoutRedirects keeps tokens from reaching another server.
func withoutRedirects(t http.RoundTripper) *http.Client {
	return &http.Client{Transport: t, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
}

// Put reads the body twice, because Content-MD5 precedes it.
func (a *azure) Put(ctx context.Context, key string, body io.ReaderAt, size int64) error {
	u, sum := &upload{body: body, size: size}, md5.New()
	err := u.copyTo(sum)
	if err == nil {
		_, err = a.client.NewBlockBlobClient(key).Upload(ctx, streaming.NopCloser(io.NewSectionReader(u, 0, size)),
			&blockblob.UploadOptions{TransactionalValidation: blob.TransferValidationTypeMD5(sum.Sum(nil))})
	}
	if err := u.end(); err != nil {
		return fmt.Errorf("put %s: %w", key, err)
	}
	return a.explain(OpPut, key, err)
}

func (a *azure) Get(ctx context.Context, key string, pos, length int64) (io.ReadCloser, error) {
	want := blob.HTTPRange{Offset: pos, Count: max(length, 1)} // HTTP has no empty range
	if length < 0 || length >= math.MaxInt64-pos {
		want.Count, length = blob.CountToEnd, math.MaxInt64
	}
	r, err := a.client.NewBlobClient(key).DownloadStream(ctx, &blob.DownloadStreamOptions{Range: want})
	if refusal, ok := errors.AsType[*azcore.ResponseError](err); ok && refusal.StatusCode == http.StatusRequestedRangeNotSatisfiable {
		return http.NoBody, nil
	}
	if err != nil {
		return nil, a.explain(OpGet, key, err)
	}
	if pos > 0 && r.Body != http.NoBody && (r.ContentRange == nil || !strings.HasPrefix(*r.ContentRange, fmt.Sprintf("bytes %d-", pos))) {
		_ = r.Body.Close()
		return nil, a.explain(OpGet, key, errors.New("the answer is not the range that was asked for: let every proxy pass the header x-ms-range"))
	}
	return &download{a.explain, key, io.LimitReader(r.Body, length), r.Body}, nil
}

// errNoListing keeps the page of some other server from looking like an empty container.
var errNoListing = errors.New("the answer is not a listing of blobs: check ottla.bucket.endpoint")

func (a *azure) List(ctx context.Context, prefix string) iter.Seq2[Object, error] {
	return func(yield func(Object, error) bool) {
		for pages := a.client.NewListBlobsFlatPager(&container.ListBlobsFlatOptions{Prefix: &prefix}); pages.More(); {
			page, err := pages.NextPage(ctx)
			if err == nil && page.Segment == nil {
				err = errNoListing
			}
			if err != nil {
				yield(Object{}, a.explain(OpList, prefix, err))
				return
			}
			for _, b := range page.Segment.BlobItems {
				if b.Name == nil || b.Properties == nil || b.Properties.ContentLength == nil {
					yield(Object{}, a.explain(OpList, prefix, errNoListing))
					return
				}
				// Copy tools make objects for folders.
				if !strings.HasSuffix(*b.Name, "/") && !yield(Object{*b.Name, *b.Properties.ContentLength}, nil) {
					return
				}
			}
		}
	}
}

func (a *azure) Folders(ctx context.Context, prefix string) ([]string, error) {
	var folders []Object
	for pages := a.client.NewListBlobsHierarchyPager("/", &container.ListBlobsHierarchyOptions{Prefix: &prefix}); pages.More(); {
		page, err := pages.NextPage(ctx)
		if err == nil && page.Segment == nil {
			err = errNoListing
		}
		if err != nil {
			return nil, a.explain(OpList, prefix, err)
		}
		for _, p := range page.Segment.BlobPrefixes {
			if p.Name == nil || !strings.HasPrefix(*p.Name, prefix) {
				return nil, a.explain(OpList, prefix, errNoListing)
			}
			folders = append(folders, Object{Key: *p.Name})
		}
	}
	return foldersOf(folders, prefix), nil
}

func (a *azure) Delete(ctx context.Context, key string) error {
	_, err := a.client.NewBlobClient(key).Delete(ctx, &blob.DeleteOptions{DeleteSnapshots: new(blob.DeleteSnapshotsOptionTypeInclude)})
	if bloberror.HasCode(err, bloberror.BlobNotFound) {
		return nil
	}
	return a.explain(OpDelete, key, err)
}

// explain turns an error of the client into one with cause and remedy. It quotes only the code
// of an answer, because the rest may repeat a signature.
func (a *azure) explain(op Op, key string, err error) error {
	if err == nil {
		return nil
	}
	if r, ok := errors.AsType[*azcore.ResponseError](err); ok {
		err = fmt.Errorf("%w (the server says: %d %.60q)", a.refusal(op, r), r.StatusCode, r.ErrorCode)
	} else {
		err = unanswered(a.cfg.Endpoint, op, err)
	}
	return fmt.Errorf("%s azure://%s/%s/%s: %w", op, a.cfg.Account, a.cfg.Name, key, err)
}

func (a *azure) refusal(op Op, r *azcore.ResponseError) error {
	if r.StatusCode >= http.StatusInternalServerError || r.StatusCode == http.StatusTooManyRequests {
		return errOverloaded
	}
	switch bloberror.Code(r.ErrorCode) {
	case bloberror.BlobNotFound:
		return ErrNotFound
	case bloberror.ContainerNotFound:
		return fmt.Errorf("%s has no container %s: create it, or correct ottla.bucket.url", a.cfg.Endpoint, a.cfg.Name)
	case bloberror.AuthorizationPermissionMismatch, bloberror.InsufficientAccountPermissions:
		return fmt.Errorf("%w: %s", errDenied, a.right(op))
	case bloberror.AuthenticationFailed, bloberror.InvalidAuthenticationInfo, bloberror.AuthorizationFailure:
		return fmt.Errorf("the credentials are not accepted: check %s, the clock of this machine, and the firewall of the account", a.source())
	case "KeyBasedAuthenticationNotPermitted":
		return errors.New("the account does not allow its keys: set ottla.bucket.credentials to web-identity or instance-role")
	case bloberror.BlobArchived:
		return errors.New("the blob was moved to the archive tier: rehydrate it, and remove the lifecycle rule of the account")
	case "":
		return fmt.Errorf("%s does not answer as Azure Blob Storage: check ottla.bucket.endpoint, and the account in ottla.bucket.url", a.cfg.Endpoint)
	}
	return errors.New("the request was refused")
}

// source names where the credentials were set.
func (a *azure) source() string {
	switch {
	case a.cfg.SASToken != "":
		return "that ottla.bucket.sas.token is for this container and has not expired"
	case a.cfg.SecretKey != "":
		return "that ottla.bucket.secret.key is a key of the account " + a.cfg.Account
	}
	return "the tenant of ottla.bucket.credentials=" + a.cfg.Credentials
}

func (a *azure) right(op Op) string {
	if a.cfg.SASToken == "" {
		return "assign the role Storage Blob Data Contributor on the container"
	}
	return "give ottla.bucket.sas.token the permission " + map[Op]string{OpPut: "write", OpGet: "read", OpList: "list", OpDelete: "delete"}[op]
}
