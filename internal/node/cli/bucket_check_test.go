package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ottla/internal/cli"
)

func TestBucketCheck(t *testing.T) {
	dir := t.TempDir()
	url := "file:///" + strings.TrimPrefix(filepath.ToSlash(dir), "/")
	if err := os.WriteFile(filepath.Join(dir, "file"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		args []string
		code int
		want string
	}{
		{[]string{url}, 0, "ok      delete\nOttla can use this bucket."},
		{[]string{"--set", "ottla.bucket.url=" + url, "--format", "json"}, 0, `"usable"`},
		{[]string{url + "/new", "--set", "ottla.bucket.url=" + url}, 0, "missing or empty"},
		{[]string{url + "/file"}, 1, "failed  put"},
		{[]string{url + "/new", "--set", "log.dirs=" + dir}, 2, "inside the log dir"},
		{[]string{dir}, 2, "file:///FOLDER"},
		{nil, 2, "no bucket is named"},
	} {
		code, out, errs := call(t, cli.Streams{}, append([]string{"bucket", "check"}, c.args...)...)
		if code != c.code || !strings.Contains(out+errs, c.want) {
			t.Errorf("%v: exit code %d\n%s%s", c.args, code, out, errs)
		}
	}
}
