package s3test

import (
	"context"
	"net"
	"os"
	"path/filepath"

	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"
)

// Account is the storage account of Azurite. Its key is SecretKey, read as Base64.
const Account = "ottlatest"

// Azurite starts the emulator of Azure Blob Storage, in the long and full forms of the tests.
// The client has all rights on the container Bucket. Of the server, only Addr and Kill apply.
func Azurite(t T) (*Server, *container.Client) {
	t.Helper()
	onlyLong(t, "Azurite")
	script := installed(t, "azurite", "node_modules/.bin/azurite-blob")
	s := &Server{t: t, program: "/usr/bin/env", dir: t.TempDir(), env: []string{"AZURITE_ACCOUNTS=" + Account + ":" + SecretKey}}
	// Azurite needs a newer Node than Debian's.
	path := os.Getenv("PATH")
	if own, _ := filepath.Glob(filepath.Join(script, "../../node-linux-*/bin")); len(own) > 0 {
		path = own[0]
	}
	s.Addr = s.freeAddr()
	host, port, _ := net.SplitHostPort(s.Addr)
	s.args = []string{"PATH=" + path, "node", script, "--blobHost", host, "--blobPort", port, "--inMemoryPersistence", "--disableTelemetry", "--silent"}
	t.Cleanup(s.Kill)
	s.launch()

	key, err := container.NewSharedKeyCredential(Account, SecretKey)
	s.must(err)
	var options container.ClientOptions
	options.Retry.MaxRetries = -1
	client, err := container.NewClientWithSharedKeyCredential("http://"+s.Addr+"/"+Account+"/"+Bucket, key, &options)
	s.must(err)
	s.await(func(ctx context.Context) error {
		_, err := client.Create(ctx, nil)
		return err
	})
	return s, client
}
